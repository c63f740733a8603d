package glue

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/store"
)

const (
	// listInterval is the time between listings. It bounds how long another writer's change to an idle table goes unnoticed.
	listInterval = 5 * time.Minute
	// lateRequestDelay is the time after which a request that timed out, or that an earlier leader sent, is assumed to have reached Glue. A
	// listing then finds the request's effect.
	lateRequestDelay = 2 * requestTimeout
	// maxPages is reached at 200,000 entries, which is Glue's default quota for a database.
	maxPages = 2000
)

// listing is the result of comparing the whole Glue database with the state.
type listing struct {
	// suspects are the names whose entries differ from the state, even if no record shows a difference. Each gets a job, which reads the
	// entry again before deciding.
	suspects map[string]bool
	// successor is the ID of a cluster that was restored from this cluster and has published to Glue, or empty.
	successor string
	// registered is also updated by jobs, under Publisher.registeredMu.
	registered registrations
}

// list reads the whole database, and compares the entries with the tables.
func (p *Publisher) list(ctx context.Context, c *cluster, tables []*table) (*listing, error) {
	comparison := newComparison(c, tables)
	token := ""
	for range maxPages {
		var entries []Entry
		var next string
		err := p.pacer.do(ctx, listOperation, func(ctx context.Context) (err error) {
			entries, next, err = p.Catalog.List(ctx, token)
			return err
		})
		if err != nil {
			return nil, err
		}
		for i := range entries {
			comparison.add(&entries[i])
		}
		if next == "" {
			return comparison.finish(), nil
		}
		token = next
	}
	return nil, fmt.Errorf("the Glue database %s has more than %d pages of tables; give the cluster its own database", c.target, maxPages)
}

// comparison builds a listing one entry at a time, without retaining the entries.
type comparison struct {
	listing
	cluster  *cluster
	known    map[store.TableID]bool
	byFolder map[string]*table
	// unseen holds, by name, the tables that belong in Glue and whose entries have not been added yet.
	unseen map[string]*table
}

// newComparison indexes the tables by ID, by directory and by name, for comparison with the entries of a listing. unseen holds the tables
// whose entries the listing has yet to show.
func newComparison(c *cluster, tables []*table) *comparison {
	m := &comparison{cluster: c, known: map[store.TableID]bool{}, unseen: map[string]*table{}}
	m.suspects = map[string]bool{}
	m.registered = registrations{}
	m.byFolder = tablesByFolder(tables)
	for _, t := range tables {
		m.known[t.id] = true
		if t.belongsInGlue() {
			m.unseen[t.Name] = t
		}
	}
	return m
}

// add compares one entry with the state, and records a registration, a successor or a suspect. m.unseen holds the tables that belong in
// Glue, and whose entries the listing has not shown yet. knowsEntry means that the table in the entry's stamp exists in the state.
//
// decide returns the step that a job would take: leave does nothing, confirm updates only the table's record, and yield gives up an entry
// that was written from a later state.
func (m *comparison) add(e *Entry) {
	written, isStamped := e.stamp()
	s := situation{cluster: *m.cluster, entry: e, wanted: m.unseen[e.Name], knowsEntry: isStamped && m.known[written.table]}
	delete(m.unseen, e.Name)
	if t := registeredTable(e, m.byFolder); t != nil {
		m.registered[e.Name] = t.id
	}
	switch next := s.decide(); {
	// The entry has a stamp from a later epoch of the same line of clusters, so a successor wrote the entry.
	case next == yield && written.epoch > s.epoch && written.owner == s.owner:
		m.successor = written.cluster
	// Any other step means that the entry differs from the state.
	case next != leave && next != confirm:
		m.suspects[e.Name] = true
	}
}

// finish marks as a suspect each name that is in a table's record but was missing from the listing, and returns the listing.
func (m *comparison) finish() *listing {
	for name, t := range m.unseen {
		if t.Glue.Name == name { // any other table gets a job anyway
			m.suspects[name] = true
		}
	}
	return &m.listing
}
