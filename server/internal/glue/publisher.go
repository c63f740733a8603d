package glue

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

const (
	// interval is the time between reads of the local state. While Glue is current, these reads cause no request to Glue.
	interval = time.Second
	// idleInterval applies to a leader without Glue settings, and bounds the backoff during an outage.
	idleInterval = 15 * time.Second
	// maxProblemBytes bounds the problem message that is stored in a table's record.
	maxProblemBytes = 1024
)

// jobBackoff delays a failed job, so that the job does not block other jobs.
var jobBackoff = backoff.Policy{First: time.Second, Max: listInterval}

var errNotPublishing = errors.New("this cluster does not contact Glue, because it does not own its object store prefix, as in a drill")

// Config configures a Publisher.
type Config struct {
	// Target and Catalog are zero if the node has no Glue settings. The publisher then only reports the tables that are still in Glue.
	Target  Target
	Catalog Catalog
	// StoreURL is the URL under which query engines read this cluster's tables. ReadMetadata returns a table's metadata in Iceberg's
	// format.
	StoreURL     string
	ReadMetadata func(context.Context, *ops.TableInfo) ([]byte, error)
	// View reads the node's state. ViewCurrent is a linearizable read. Propose appends to the Raft log.
	View, ViewCurrent func(context.Context, func(*store.ReadTx) error) error
	Propose           func(context.Context, *ops.RecordTableGlue) error
	ClusterID         func() string
	// CheckSoleCopy returns an error if a copy of the cluster's data directories has run.
	CheckSoleCopy func() error
	Deps          worker.Deps
}

// Totals summarizes one cycle. Checked and Failed count names, and Changed counts writes to Glue.
type Totals struct{ Checked, Changed, Failed int64 }

// Publisher is the leader's worker that keeps Glue up to date.
type Publisher struct {
	Config
	worker  *worker.Worker
	metrics *metrics
	pacer   *pacer
	term    term // used only by cycles, which the worker runs one at a time

	registeredMu sync.Mutex
}

// term is the publisher's in-memory state for one period of leadership. Everything that must survive an election is stored in the state or
// in Glue.
type term struct {
	listing *listing  // nil until the first listing has succeeded
	listAt  time.Time // when the next listing is due; a new term lists immediately
	// listFailure is the error of the last listing. At reportListingAt, the error becomes the problem of all published tables.
	listFailure     error
	reportListingAt time.Time
	retries         map[string]retry // by name
	successes       int              // counts the jobs that have succeeded
	downSince       time.Time        // zero unless Glue is unavailable
	// lateCreations holds the names for which a CreateTable may still reach Glue. The map is nil before the first cycle.
	lateCreations map[string]lateCreation
	// postponed are the jobs of the last cycle that are waiting for a late creation.
	postponed []*job
}

// lateCreation is a CreateTable request with an unknown outcome.
type lateCreation struct {
	until time.Time
	// hasFailed is false if the request is only presumed, because an earlier leader may have sent the request.
	hasFailed bool
}

// expectLateCreations initializes lateCreations, the names for which a CreateTable request may still reach Glue, when this node becomes the
// leader. The previous leader may have sent such a request for each table whose record is exposed but has no published version.
func (t *term) expectLateCreations(tables []*table) {
	t.lateCreations = map[string]lateCreation{}
	for _, unconfirmed := range tables {
		if unconfirmed.Glue.Exposed && unconfirmed.Glue.Version == 0 {
			t.lateCreations[unconfirmed.Glue.Name] = lateCreation{until: time.Now().Add(lateRequestDelay)}
		}
	}
}

// addFindings copies the results of the listings into c: the registrations, and the problem that all published tables get if a successor
// exists, or if listings have kept failing.
func (t *term) addFindings(c *cluster) {
	if t.listing != nil {
		c.registered = t.listing.registered.byTable()
	}
	switch {
	case t.listing != nil && t.listing.successor != "":
		c.listingProblem = describeSuccessor(t.listing.successor)
	case t.listFailure != nil && !time.Now().Before(t.reportListingAt):
		c.listingProblem = "the leader cannot list the Glue database: " + t.listFailure.Error()
	default:
		c.listingProblem = ""
	}
}

// noteListing records the result of a listing. A failure is reported only if the next listing fails too, because reporting takes one Raft
// log entry per table.
func (t *term) noteListing(err error) {
	if t.listFailure == nil {
		// This delay covers the pause before the next listing, and the timeout of that listing's first request.
		t.reportListingAt = time.Now().Add(lateRequestDelay + requestTimeout)
	}
	t.listFailure = err
}

// retry is the backoff state of a failed job.
type retry struct {
	// failures counts the failures that affect only this job. They delay the job until at.
	failures int
	at       time.Time
	// isDelayed is false if the failure stopped the whole cycle, so that the worker's backoff applies instead of at.
	isDelayed bool
	// outages counts the attempts that found Glue unavailable although another job had succeeded since the previous attempt.
	outages int
	// successes is the value of term.successes at the last attempt.
	successes int
	// demand is the job's demand at the last attempt. The delay ends when the demand changes, for example after an erasure or a rename.
	demand demand
}

// NewPublisher returns a publisher, which does nothing until Run is called.
func NewPublisher(c Config) *Publisher {
	m := newMetrics(c.Deps.Registerer)
	cycles := worker.Metrics{Prefix: "glue_publisher", Registerer: c.Deps.Registerer}
	return &Publisher{Config: c, worker: worker.New("glue-publisher", cycles, c.Deps), metrics: m, pacer: newPacer(m)}
}

// Run publishes until ctx ends. The caller must cancel ctx when the node stops being the leader.
func (p *Publisher) Run(ctx context.Context) {
	defer p.metrics.setGauges(nil, time.Time{})
	isNewTerm := true
	p.worker.Repeat(ctx, func() (time.Duration, error) {
		var totals Totals
		err := p.worker.Once(ctx, func(ctx context.Context) error {
			if isNewTerm {
				p.term = term{}
				isNewTerm = false
			}
			return p.cycle(ctx, &totals)
		})
		switch {
		case err != nil || p.Catalog == nil:
			return idleInterval, err
		// The cycle was full, so more jobs may be waiting.
		case totals.Checked >= maxJobs:
			return 0, nil
		}
		return interval, nil
	})
}

// RunOnce lists the database, and runs one cycle that also retries failed jobs. RunOnce returns an error if Glue could not be checked, or
// if a removal must wait for an unconfirmed CreateTable request.
func (p *Publisher) RunOnce(ctx context.Context) (totals Totals, _ error) {
	err := p.worker.Once(ctx, func(ctx context.Context) error {
		p.term.listAt = time.Now()
		p.term.retries = nil
		p.term.postponed = nil
		if c, _, err := p.read(ctx); err != nil || !c.mayPublish {
			return cmp.Or(err, errNotPublishing)
		}
		err := p.cycle(ctx, &totals)
		p.term.reportListingAt = time.Now() // report a failed listing now, so that the tables agree with this result
		if err != nil {
			return err
		}
		if p.term.listFailure != nil {
			return p.term.listFailure
		}
		if len(p.term.postponed) > 0 {
			return p.errPostponed(p.term.postponed[0])
		}
		return nil
	})
	if _, hasCode := errors.AsType[*ops.Error](err); err != nil && !hasCode && ctx.Err() == nil {
		err = ops.Errorf(ops.InvalidRequest, "%v", err) // without a code, the caller would not see the message
	}
	return totals, err
}

// cycle reads the state, stores the record updates that need no request to Glue, lists the database if a listing is due, and runs the jobs.
func (p *Publisher) cycle(ctx context.Context, totals *Totals) error {
	c, tables, err := p.read(ctx)
	if err != nil {
		return err
	}
	// The cluster does not own the tables' files, as in a disaster recovery drill.
	if !c.mayPublish {
		p.metrics.setGauges(nil, time.Time{})
		return nil
	}
	p.metrics.setGauges(tables, p.worker.Clock.Now())
	if p.term.lateCreations == nil {
		p.term.expectLateCreations(tables)
	}
	work := newPlan(c, tables, nil)
	for _, id := range slices.SortedFunc(maps.Keys(work.records), compareIDs) {
		if err := p.record(ctx, id, work.records[id]); err != nil {
			return err
		}
	}
	// This node has no Glue settings.
	if p.Catalog == nil {
		return nil
	}
	err = p.prepare(ctx, c, tables)
	if err == nil {
		p.term.addFindings(c)
		err = p.exposeRegistered(ctx, c, tables)
	}
	if err == nil {
		// Plan again, because the listing may have found suspects and registrations.
		err = p.runJobs(ctx, c, newPlan(c, tables, p.term.listing.suspects).jobs, totals)
	}
	return p.noteOutcome(ctx, err, totals)
}

func compareIDs(a, b store.TableID) int { return slices.Compare(a[:], b[:]) }

// read returns the cluster and all tables from the node's local state, with the results of the last listing.
func (p *Publisher) read(ctx context.Context) (*cluster, []*table, error) {
	c := cluster{id: p.ClusterID(), storeURL: p.StoreURL, target: p.Target}
	var tables []*table
	err := p.View(ctx, func(tx *store.ReadTx) (err error) {
		c, err = readCluster(tx, c)
		if err == nil {
			tables, err = readTables(tx)
		}
		return err
	})
	c.owner = c.ownerOf(tables)
	p.term.addFindings(&c)
	return &c, tables, err
}

// prepare lists the database if a listing is due. An error means that this cycle must not write to Glue: a copy of the cluster's data
// directories has run, the first listing has failed, or a successor exists.
//
// A leader writes nothing before the first listing. Otherwise a cluster that comes back after a failover would recreate the entries that
// the successor has deleted or renamed.
func (p *Publisher) prepare(ctx context.Context, c *cluster, tables []*table) error {
	if err := p.CheckSoleCopy(); err != nil {
		return err
	}
	// During an outage, each cycle lists first. Otherwise the jobs that succeed afterwards would record the listing's old failure.
	isInOutage := p.term.listFailure != nil && !p.term.downSince.IsZero()
	if isInOutage || !time.Now().Before(p.term.listAt) {
		found, err := p.list(ctx, c, tables)
		if ctx.Err() == nil {
			p.term.noteListing(err)
		}
		switch {
		case err != nil && (p.term.listing == nil || ctx.Err() != nil):
			return err
		case err != nil: // only the first listing must succeed before jobs run
			p.worker.Logger.Debug("cannot list the Glue database", "error", err)
			p.term.listAt = time.Now().Add(lateRequestDelay)
		// After the first listing, list again soon, to find the effects of requests that an earlier leader still had in flight.
		case p.term.listing == nil:
			p.term.listAt = time.Now().Add(lateRequestDelay)
		default:
			p.term.listAt = time.Now().Add(listInterval)
		}
		if err == nil {
			p.term.listing = found
		}
	}
	if successor := p.term.listing.successor; successor != "" {
		return &successorError{successor}
	}
	return nil
}

// noteOutcome handles the error that stopped a whole cycle, or nil. A lasting failure is recorded as the problem of each table that is out
// of date. A brief failure is not recorded, because recording takes one Raft log entry per table. downSince is when the failures began, and
// any successful write resets downSince.
func (p *Publisher) noteOutcome(ctx context.Context, failure error, totals *Totals) error {
	const briefOutage = 3 * time.Second
	if failure == nil || totals.Changed > 0 {
		p.term.downSince = time.Time{}
	}
	// worker.Unavailable means that cpnode's own control plane cannot respond, so no problem could be recorded.
	if failure == nil || ctx.Err() != nil || worker.Unavailable(failure) {
		return failure
	}
	if p.term.downSince.IsZero() {
		p.term.downSince = time.Now()
	}
	if time.Since(p.term.downSince) < briefOutage {
		return failure
	}
	c, tables, err := p.read(ctx)
	if err != nil || !c.mayPublish {
		return err
	}
	for _, j := range newPlan(c, tables, nil).jobs {
		if err := p.reportFailure(ctx, c, j.tables, failure); err != nil {
			return err
		}
	}
	return failure
}

// reportFailure records failure as the reason why Glue is out of date for the tables.
func (p *Publisher) reportFailure(ctx context.Context, c *cluster, tables []*table, failure error) error {
	for _, t := range tables {
		record := c.recordOf(t)
		// With 0, the state keeps the stored time since which Glue is behind, or uses the current time if there is none.
		record.BehindSince = 0
		if err := p.recordProblem(ctx, t, record, failure.Error()); err != nil {
			return err
		}
	}
	return nil
}

// recordProblem stores record with the given problem, unless the table's problem and its Exposed flag are both unchanged. A failure that
// repeats in every cycle therefore causes only one Raft log entry.
func (p *Publisher) recordProblem(ctx context.Context, t *table, record store.TableGlue, problem string) error {
	record.Problem = truncate(problem, maxProblemBytes)
	if record.Problem == t.Glue.Problem && record.Exposed == t.Glue.Exposed {
		return nil
	}
	return p.record(ctx, t.id, record)
}

// record replaces a table's record in the state, through the Raft log. An empty record removes the table's record.
func (p *Publisher) record(ctx context.Context, id store.TableID, record store.TableGlue) error {
	return p.Propose(ctx, &ops.RecordTableGlue{TableID: id, Glue: record})
}
