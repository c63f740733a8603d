package purger

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/worker"
)

// OrphanAge is how old an object must be to count as an orphan. The commit of a younger object may still be in
// progress.
const OrphanAge = 24 * time.Hour

// OrphanScannerConfig holds the configuration keys orphan.scanner.*.
type OrphanScannerConfig struct {
	Interval           time.Duration // between two passes over the store; 0 = scan only when RunOnce is called
	MaxObjectsPerCycle int64         // 0 = all
}

// DefaultOrphanScannerConfig returns the defaults that docs/configuration.md lists.
func DefaultOrphanScannerConfig() OrphanScannerConfig {
	return OrphanScannerConfig{Interval: 6 * time.Hour, MaxObjectsPerCycle: 10_000}
}

// ScanTotals counts what the current pass over the object store has examined and found so far.
type ScanTotals struct {
	Objects, Orphans, OrphanBytes int64
	MoreRemain                    bool // the next cycle continues this pass
}

// OrphanScanner counts the objects for which the control plane has no file. A pass lists the whole object store, and
// takes as many cycles as MaxObjectsPerCycle requires.
//
// After DeleteOwn, it deletes the orphans that this cluster wrote and only counts the rest, because only an operator
// can tell that they belong to nobody else. Objects whose keys name another cluster are not counted.
type OrphanScanner struct {
	worker  *worker.Worker
	config  OrphanScannerConfig
	index   FileIndex
	objects objectstore.Store
	own     *OwnOrphans // nil: nothing is deleted

	// These fields need no lock: only a cycle uses them, and cycles never overlap.
	after          string // the last key that the current pass has listed
	pass, lastPass ScanTotals

	orphans, bytes prometheus.Gauge
	deleted        prometheus.Counter
}

// NewOrphanScanner returns a scanner that does nothing until Run or RunOnce is called.
func NewOrphanScanner(config OrphanScannerConfig, index FileIndex, objects objectstore.Store, deps worker.Deps) *OrphanScanner {
	m := worker.Metrics{Prefix: "orphan_scanner", Registerer: deps.Registerer}
	w := worker.New("orphan-scanner", m, deps)
	return &OrphanScanner{
		worker: w, config: config, index: index, objects: objects,
		orphans: m.Gauge("orphans", "Orphaned objects that were not deleted, according to the leader's last scan of the object store, "+
			"or the current scan if it has found more. Objects written by other programs count after a day."),
		bytes:   m.Gauge("orphan_bytes", "Size of orphaned objects."),
		deleted: m.Counter("objects_deleted_total", "Orphaned objects of this cluster that the leader has fenced and deleted."),
	}
}

// Run scans until ctx ends. It waits before the first cycle, because a new leader has more urgent work. After a failure
// it waits a whole interval, because the credentials may simply lack the permission to list.
func (s *OrphanScanner) Run(ctx context.Context) {
	if s.config.Interval <= 0 {
		return
	}
	defer s.orphans.Set(0) // the next leader reports these gauges
	defer s.bytes.Set(0)
	for soon := true; sleep.By(ctx, s.worker.Clock, nextCycleDelay(s.config.Interval, soon)) == nil; {
		totals, err := s.RunOnce(ctx)
		if err != nil && ctx.Err() == nil {
			s.worker.Logger.Warn("cannot scan for orphaned objects; set orphan.scanner.interval.ms=0 to disable the scan", "error", err)
		}
		soon = totals.MoreRemain
	}
}

// RunOnce runs one cycle, after waiting for any cycle in progress. A failed cycle does not advance the pass, so the
// next cycle repeats its part of the listing.
func (s *OrphanScanner) RunOnce(ctx context.Context) (totals ScanTotals, err error) {
	err = s.worker.Once(ctx, func(ctx context.Context) error {
		part := &partialListing{Store: s.objects, after: s.after, limit: s.config.MaxObjectsPerCycle}
		c := &scanCycle{OrphanScanner: s, began: s.worker.Clock.Now(), totals: s.pass}
		if err := c.scan(ctx, part); err != nil {
			return fmt.Errorf("scanning for orphans: %w", err)
		}
		totals = c.totals
		s.saveProgress(totals, part.after)
		return nil
	})
	return totals, err
}

// scanCycle is the state of one cycle of an OrphanScanner.
type scanCycle struct {
	*OrphanScanner
	began  time.Time
	totals ScanTotals
	due    []Finding // orphans of the current page that are to be deleted

	removed, failed int
	firstFailure    error
}

// scan looks up the objects of a partial listing, and deletes the cluster's own orphans after each page.
func (c *scanCycle) scan(ctx context.Context, part *partialListing) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer c.logDeletions()
	age := OrphanAge
	if c.own != nil {
		age = min(age, c.own.Age)
	}
	deleteDue := func(OrphanTotals) {
		if err := c.deleteOwn(ctx, c.due, c.countDeletion); err != nil {
			fail(err)
		}
		c.due = c.due[:0]
	}
	options := OrphanOptions{ModifiedBefore: c.began.Add(-age), Found: c.classify, Progress: deleteDue}
	f := newFinder(part, c.index, options)
	err := f.lookUpObjects(ctx)
	c.totals.Objects += f.totals.Objects
	c.totals.MoreRemain = part.more
	return cmp.Or(context.Cause(ctx), err)
}

// classify queues an orphan for deletion if it is this cluster's, and otherwise counts it once it is OrphanAge old.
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

// countDeletion counts the outcome for an orphan that was due for deletion. If the object is still there, it counts as
// an orphan.
func (c *scanCycle) countDeletion(o Finding) {
	if o.Deleted {
		c.removed++
		c.deleted.Inc()
		return
	}
	c.totals.Orphans++
	c.totals.OrphanBytes += o.Size
	if o.Err != nil {
		c.failed++
		c.firstFailure = cmp.Or(c.firstFailure, o.Err)
	}
}

// logDeletions logs how many orphans the cycle deleted, and how many it failed to delete.
func (c *scanCycle) logDeletions() {
	if c.removed > 0 {
		c.worker.Logger.Info("deleted orphaned objects", "objects", c.removed)
	}
	if c.failed > 0 {
		c.worker.Logger.Warn("cannot delete orphaned objects; the next scan tries again", "objects", c.failed, "error", c.firstFailure)
	}
}

// saveProgress stores where the next cycle continues, or ends the pass, and updates the gauges. They show the larger of
// the current and the last complete pass, so that they do not drop each time a pass starts.
func (s *OrphanScanner) saveProgress(t ScanTotals, after string) {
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

// partialListing wraps an object store so that List returns at most limit objects after a given key.
type partialListing struct {
	objectstore.Store
	after string // advances to the last key listed
	limit int64  // 0 = none
	more  bool   // the limit ended the listing early
}

// List implements objectstore.Store. A listing that is not in order, as on S3 Express, cannot be resumed after a key,
// so it has no limit.
func (p *partialListing) List(ctx context.Context, prefix, _ string, fn func(objectstore.Object) bool) error {
	listed := int64(0)
	return p.Store.List(ctx, prefix, p.after, func(o objectstore.Object) bool {
		if o.Key < p.after {
			p.limit = 0
		}
		p.more = p.limit > 0 && listed == p.limit
		if p.more {
			return false
		}
		listed++
		p.after = o.Key
		return fn(o)
	})
}
