package glue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/store"
)

// registrations maps the name of each registration to its table. A registration is an entry that cpnode did not create, but that points
// into a table's directory. cpnode never changes such an entry, so the table's erasures wait until the entry is deleted.
type registrations map[string]store.TableID

// registeredTable returns the table for which e is a registration, or nil. byFolder holds the candidate tables by directory name.
func registeredTable(e *Entry, byFolder map[string]*table) *table {
	if e == nil {
		return nil
	}
	if _, isStamped := e.stamp(); isStamped {
		return nil
	}
	for segment := range strings.SplitSeq(e.Pointer(), "/") {
		if t := byFolder[segment]; t != nil && segment != "" {
			return t
		}
	}
	return nil
}

func tablesByFolder(tables []*table) map[string]*table {
	byFolder := map[string]*table{}
	for _, t := range tables {
		byFolder[t.Folder] = t
	}
	return byFolder
}

// byTable returns the sorted names of each table's registrations.
func (r registrations) byTable() map[store.TableID][]string {
	names := map[store.TableID][]string{}
	for _, name := range slices.Sorted(maps.Keys(r)) {
		names[r[name]] = append(names[r[name]], name)
	}
	return names
}

func (c *cluster) isRegistered(t *table) bool { return len(c.registered[t.id]) > 0 }

// registrationProblem returns the problem of a table whose erasure is waiting for a registration to be deleted, and otherwise "".
func (c *cluster) registrationProblem(t *table) string {
	if !c.isRegistered(t) || t.ErasuresAwaitingGlue() == 0 {
		return ""
	}
	return c.describeRegistration(c.registered[t.id][0])
}

func (c *cluster) describeRegistration(name string) string {
	return fmt.Sprintf("the Glue table %s.%s was not created by cpnode, but points to this table's files, so erasures wait for it; "+
		"delete that Glue table, and run cpnode worker run glue-publisher", c.target.Database, name)
}

// releasedRecord returns the record for a table that has no entry from this cluster. Normally the result is empty, which removes the
// record. Removing a record completes the waiting erasures, so a table with a registration keeps a record, under the table's current name.
func (c *cluster) releasedRecord(t *table) store.TableGlue {
	if !c.isRegistered(t) {
		return store.TableGlue{}
	}
	record := c.recordOf(t)
	record.Name = t.Name
	record.Exposed = true
	record.Version = 0
	record.Problem = c.registrationProblem(t)
	return record
}

// exposeRegistered stores an exposed record for each unpublished table that has a registration, so that the table's erasures wait too.
func (p *Publisher) exposeRegistered(ctx context.Context, c *cluster, tables []*table) error {
	for _, t := range tables {
		if t.hasRecord() || t.belongsInGlue() || !c.isRegistered(t) {
			continue
		}
		if err := p.record(ctx, t.id, c.releasedRecord(t)); err != nil {
			return err
		}
	}
	return nil
}

// noteRegistration updates the known registrations from the entry that the job has just read, which is newer than the listing. r.tables are
// the job's tables, and r.wanted is the table that should have the job's name, or nil.
func (r *reconciler) noteRegistration() {
	candidates := slices.Clone(r.tables)
	if r.wanted != nil {
		candidates = append(candidates, r.wanted)
	}
	t := registeredTable(r.entry, tablesByFolder(candidates))
	if t == nil && r.entry != nil {
		return // the entry may be a registration of a table outside this job
	}
	r.registeredMu.Lock()
	defer r.registeredMu.Unlock()
	if t == nil {
		delete(r.term.listing.registered, r.name)
	} else {
		r.term.listing.registered[r.name] = t.id
	}
	r.registered = r.term.listing.registered.byTable()
}
