package purger

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/worker"
)

// OrphanAge is how old an object must be to count as an orphan: the commit of a younger one may be on its way.
const OrphanAge = 24 * time.Hour

// OrphanScannerConfig is orphan.scanner.* of the configuration.
type OrphanScannerConfig struct {
	Interval           time.Duration // between two passes over the store; 0 = none but by RunOnce
	MaxObjectsPerCycle int64         // 0 = all
}

// DefaultOrphanScannerConfig is what docs/configuration.md says.
func DefaultOrphanScannerConfig() OrphanScannerConfig {
	return OrphanScannerConfig{Interval: 6 * time.Hour, MaxObjectsPerCycle: 10_000}
}

// ScanTotals count what the present pass over the store has looked at and found.
type ScanTotals struct {
	Objects, Orphans, OrphanBytes int64
	MoreRemain                    bool // the next cycle goes on with this pass
}

// OrphanScanner counts the objects that no file knows, a part of the store in each cycle. After DeleteOwn it
// deletes those that the cluster has written, and counts the rest: only an operator can tell that they are not somebody
// else's. Those whose keys name another cluster are not counted.
type OrphanScanner struct {
	worker  *worker.Worker
	config  OrphanScannerConfig
	index   FileIndex
	objects objectstore.Store
	own     *OwnOrphans // nil: nothing is deleted

	// These belong to the cycle under way.
	after          string // key that the pass has come to
	pass, lastPass ScanTotals

	orphans, bytes prometheus.Gauge
	deleted        prometheus.Counter
}

// NewOrphanScanner makes one that does nothing until it runs.
func NewOrphanScanner(config OrphanScannerConfig, index FileIndex, objects objectstore.Store, deps worker.Deps) *OrphanScanner {
	m := worker.Metrics{Prefix: "orphan_scanner", Registerer: deps.Registerer}
	return &OrphanScanner{
		worker: worker.New("orphan-scanner", m, deps), config: config, index: index, objects: objects,
		orphans: m.Gauge("orphans", "Orphaned objects that were not deleted, according to the leader's last scan of the object "+
			"store, or the current scan if it has found more. Those of other programs count after a day."),
		bytes:   m.Gauge("orphan_bytes", "Size of orphaned objects."),
		deleted: m.Counter("objects_deleted_total", "Orphaned objects of this cluster that the leader has fenced and deleted."),
	}
}

// Run scans until ctx ends. It waits before the first cycle, since a new leader has more urgent work, and a whole
// interval after a failure, since credentials may lack the right to list.
func (s *OrphanScanner) Run(ctx context.Context) {
	if s.config.Interval <= 0 {
		return
	}
	defer s.orphans.Set(0) // from then on it is for another node to say
	defer s.bytes.Set(0)
	for soon := true; sleep.By(ctx, s.worker.Clock, pace(s.config.Interval, soon)) == nil; {
		totals, err := s.RunOnce(ctx)
		if err != nil && ctx.Err() == nil {
			s.worker.Logger.Warn("cannot scan for orphaned objects; set orphan.scanner.interval.ms=0 to disable the scan", "error", err)
		}
		soon = totals.MoreRemain
	}
}

// RunOnce carries out one cycle now, after one that is under way. One that fails is done again by the next.
func (s *OrphanScanner) RunOnce(ctx context.Context) (totals ScanTotals, err error) {
	err = s.worker.Once(ctx, func(ctx context.Context) error {
		part := &listedPart{Store: s.objects, after: s.after, limit: s.config.MaxObjectsPerCycle}
		c := &scanCycle{OrphanScanner: s, began: s.worker.Clock.Now(), totals: s.pass}
		if err := c.scan(ctx, part); err != nil {
			return fmt.Errorf("scanning for orphans: %w", err)
		}
		totals = c.totals
		s.record(totals, part.after)
		return nil
	})
	return totals, err
}

// scanCycle is one cycle under way.
type scanCycle struct {
	*OrphanScanner
	began  time.Time
	totals ScanTotals
	due    []Finding // for deletion

	removed, failed int
	firstFailure    error
}

func (c *scanCycle) scan(ctx context.Context, part *listedPart) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer c.logDeletions()
	age := OrphanAge
	if c.own != nil {
		age = min(age, c.own.Age)
	}
	deleteDue := func(OrphanTotals) {
		if err := c.deleteOwn(ctx, c.due, c.count); err != nil {
			fail(err)
		}
		c.due = c.due[:0]
	}
	f := newFinder(part, c.index, OrphanOptions{ModifiedBefore: c.began.Add(-age), Found: c.classify, Progress: deleteDue})
	err := f.lookUpObjects(ctx)
	c.totals.Objects += f.totals.Objects
	c.totals.MoreRemain = part.more
	return cmp.Or(context.Cause(ctx), err)
}

func (c *scanCycle) classify(o Finding) {
	if c.isDueForDeletion(o, c.began) {
		c.due = append(c.due, o)
		return
	}
	if o.ModifiedAt <= c.began.Add(-OrphanAge).UnixMilli() {
		c.totals.Orphans++
		c.totals.OrphanBytes += o.Size
	}
}

// count takes an orphan that was due for deletion.
func (c *scanCycle) count(o Finding) {
	if o.Deleted {
		c.removed++
		c.deleted.Inc()
		return
	}
	c.totals.Orphans++
	c.totals.OrphanBytes += o.Size
	if o.Err != nil {
		c.failed = c.failed + 1
		c.firstFailure = cmp.Or(c.firstFailure, o.Err)
	}
}

func (c *scanCycle) logDeletions() {
	if c.removed > 0 {
		c.worker.Logger.Info("deleted orphaned objects", "objects", c.removed)
	}
	if c.failed > 0 {
		c.worker.Logger.Warn("cannot delete orphaned objects; the next scan tries again", "objects", c.failed, "error", c.firstFailure)
	}
}

func (s *OrphanScanner) record(t ScanTotals, after string) {
	s.pass = t
	s.after = after
	if !t.MoreRemain {
		s.lastPass = t
		s.pass = ScanTotals{}
		s.after = ""
	}
	s.orphans.Set(float64(max(t.Orphans, s.lastPass.Orphans)))
	s.bytes.Set(float64(max(t.OrphanBytes, s.lastPass.OrphanBytes)))
	if !t.MoreRemain && t.Orphans > 0 {
		s.worker.Logger.Info("found orphaned objects; `cpnode check --objects` lists them", "objects", t.Orphans, "bytes", t.OrphanBytes)
	}
}

// listedPart is a store of which only some objects are listed.
type listedPart struct {
	objectstore.Store
	after string // moves on with the listing
	limit int64  // 0 = none
	more  bool   // the limit left some
}

// List implements objectstore.Store. A listing that is not in order, as on S3 Express, cannot be resumed after a key,
// so it has no limit.
func (p *listedPart) List(ctx context.Context, prefix, _ string, fn func(objectstore.Object) bool) error {
	listed := int64(0)
	return p.Store.List(ctx, prefix, p.after, func(o objectstore.Object) bool {
		if o.Key < p.after {
			p.limit = 0
		}
		if p.more = p.limit > 0 && listed == p.limit; p.more {
			return false
		}
		listed++
		p.after = o.Key
		return fn(o)
	})
}
