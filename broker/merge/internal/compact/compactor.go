package compact

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/base/byterate"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// ControlPlane is what the Compactor needs of the control plane.
type ControlPlane interface {
	rewrite.ControlPlane
	FindLogsToCompact(context.Context, *ops.FindLogsToCompactRequest, ...api.Option) (*ops.FindLogsToCompactResponse, error)
	BeginCompaction(context.Context, *ops.BeginCompactionRequest, ...api.Option) (*ops.BeginCompactionResponse, error)
	FindBatches(context.Context, *ops.FindBatchesRequest, ...api.Option) (*ops.FindBatchesResponse, error)
	CompactBatches(context.Context, *ops.CompactBatchesRequest, ...api.Option) (*ops.CompactBatchesResponse, error)
}

var (
	_ ControlPlane = (*api.Embedded)(nil)
	_ ControlPlane = (*api.Remote)(nil)
)

const (
	// renewEvery leaves room for two renewals to fail.
	renewEvery = ops.CompactionLeaseMs * time.Millisecond / 4
	// maxDue bounds the partitions that findDue returns.
	maxDue = 10_000
)

// Compactor keeps the last record of each key in the topics that are marked for it. Every broker should run one: they
// share the work by leases in the control plane.
type Compactor struct {
	worker     *worker.Worker
	swapper    *rewrite.Swapper
	objects    objectstore.Store
	prefix     func() string
	config     Config
	plane      ControlPlane
	sizes      sizes
	transfer   *rewrite.Transfer
	metrics    *metrics
	logLimiter lograte.Lines
	limiter    *byterate.Limiter

	dueSince atomic.Int64 // Unix ms of the longest overdue partition; 0 without
	// retriedAt has the partitions whose unreadable row was tried within retryEvery. A cycle changes it before its passes.
	retriedAt map[store.LogKey]time.Time
}

// sizes are the bounds of what a compactor reads and writes at a time.
type sizes struct {
	window      int64 // of a log; see windowsAtOnce
	row, object int
	items       int // of a swap
}

var defaultSizes = sizes{window: 8 << 20, row: rewrite.RowBytes, object: 32 << 20, items: 1000}

// Totals is what one cycle did.
type Totals struct {
	Passes     int64 // that have ended
	Removed    int64 // records
	Objects    int64
	Bytes      int64
	Unreadable int64 // batches that were left as they are
}

// New makes a Compactor that does nothing until it runs. config must be valid, and prefix is that of merge.New.
func New(config Config, plane ControlPlane, objects objectstore.Store, prefix func() string, deps worker.Deps) *Compactor {
	names := worker.Metrics{Prefix: "compactor", Registerer: deps.Registerer}
	w := worker.New("compactor", names, deps)
	swapper := rewrite.NewSwapper(w, plane, objects, prefix, "compacted")
	c := &Compactor{
		worker: w, objects: objects, prefix: prefix, swapper: swapper,
		config: config, plane: plane, sizes: defaultSizes, logLimiter: lograte.Lines{For: time.Minute},
		retriedAt: map[store.LogKey]time.Time{},
	}
	c.sizes.items = min(c.sizes.items, config.MaxItems)
	c.metrics = newMetrics(names, c.Delay)
	c.transfer = rewrite.NewTransfer(objects, c.metrics.gets, c.metrics.read)
	c.limiter = byterate.New(config.MaxBytesPerSecond, 0)
	return c
}

// Run compacts what is due until ctx ends.
func (c *Compactor) Run(ctx context.Context) {
	defer c.dueSince.Store(0)
	c.worker.Repeat(ctx, func() (time.Duration, error) {
		if c.swapper.ReadOnly() != nil {
			c.dueSince.Store(0)
			return c.config.Interval, nil
		}
		next := c.worker.Clock.Now().Add(c.config.Interval)
		_, err := c.cycle(ctx, next)
		return max(c.worker.Clock.Until(next), 0), err
	})
}

// RunOnce compacts the partitions that are due now and not leased. It waits for a running cycle first. The totals are valid
// even with an error.
func (c *Compactor) RunOnce(ctx context.Context) (Totals, error) {
	if err := c.swapper.ReadOnly(); err != nil {
		return Totals{}, err
	}
	return c.cycle(ctx, time.Time{})
}

// Delay is how long the longest overdue partition of the cluster has been due. It may be called from any goroutine.
func (c *Compactor) Delay() time.Duration {
	if since := c.dueSince.Load(); since > 0 {
		return max(c.worker.Clock.Since(time.UnixMilli(since)), 0)
	}
	return 0
}

// cycle compacts the partitions that are due. After a non-zero deadline it begins no more passes, provided that it has begun
// one.
func (c *Compactor) cycle(ctx context.Context, deadline time.Time) (totals Totals, err error) {
	err = c.worker.Once(ctx, func(ctx context.Context) error {
		if deadline.IsZero() { // on request
			clear(c.retriedAt)
		}
		c.forgetRetries()
		due, err := c.findDue(ctx)
		due = c.dropStillUnreadable(ctx, due, &totals)
		for worked := false; err == nil && len(due) > 0 && !(worked && !deadline.IsZero() && c.worker.Clock.Now().After(deadline)); {
			n := c.groupSize(due)
			var began bool
			began, err = c.compact(ctx, due[:n], &totals)
			worked = worked || began
			due = due[n:]
		}
		return err
	})
	if totals.Passes > 0 {
		c.worker.Logger.Info("compacted partitions", "partitions", totals.Passes,
			"records_removed", totals.Removed, "objects", totals.Objects, "bytes", totals.Bytes)
	}
	return totals, err
}

// findDue returns the partitions that are due and not leased, the longest overdue first.
func (c *Compactor) findDue(ctx context.Context) (due []ops.LogToCompact, err error) {
	r := ops.FindLogsToCompactRequest{NowMs: c.worker.Clock.Now().UnixMilli(), MaxWaitMs: c.config.MaxWait.Milliseconds()}
	var dirty, since int64
	for more := true; more; more = r.After != "" {
		page, err := c.plane.FindLogsToCompact(ctx, &r, api.Stale(), api.MaxStaleness(rewrite.MaxStaleness))
		if err != nil {
			c.dueSince.Store(0) // others may be doing the work
			return nil, fmt.Errorf("looking for partitions to compact: %w", err)
		}
		for _, l := range page.Logs {
			if !l.Retry { // an object that is lost for good is no delay
				since = min(cmp.Or(since, l.DueSince), l.DueSince)
			}
			if _, retried := c.retriedAt[logOf(l)]; !l.Leased && !(l.Retry && retried) {
				due = append(due, l)
			}
		}
		slices.SortStableFunc(due, func(a, b ops.LogToCompact) int { return cmp.Compare(a.DueSince, b.DueSince) })
		due = due[:min(len(due), maxDue)]
		dirty += page.DirtyBytes
		r.After = page.Next
	}
	c.dueSince.Store(since)
	c.metrics.dirty.Set(float64(dirty))
	return due, nil
}

// groupSize is how many of the partitions are compacted at a time: one, or as many as fit into memory whole. Those share
// their GETs and objects.
func (c *Compactor) groupSize(due []ops.LogToCompact) int {
	var bytes, rows int64
	for n, l := range due {
		bytes += l.ByteSize
		rows += l.Batches
		if n > 0 &&
			(n == ops.MaxPassesAtOnce || bytes > windowsAtOnce*c.sizes.window || rows > rewrite.JobRows) {
			return n
		}
	}
	return len(due)
}

// compact carries out the passes over those of the partitions that the control plane gives to this worker.
func (c *Compactor) compact(ctx context.Context, logs []ops.LogToCompact, totals *Totals) (began bool, err error) {
	request := &ops.BeginCompactionRequest{MaxWaitMs: c.config.MaxWait.Milliseconds()}
	for _, l := range logs {
		request.Logs = append(request.Logs, ops.BeginCompaction{TopicID: l.TopicID, Partition: l.Partition})
	}
	var info api.Info
	begun, err := c.plane.BeginCompaction(ctx, request, api.Observe(&info))
	if err != nil {
		return false, fmt.Errorf("beginning to compact: %w", err)
	}
	if len(begun.Passes) == 0 {
		return false, nil
	}
	w, err := c.newWorkspace(info.Index, totals)
	if err != nil {
		return true, err
	}
	defer w.release()
	passes := make([]*pass, len(begun.Passes))
	for i := range passes {
		passes[i] = newPass(w, begun.Passes[i])
	}
	defer c.renewLeases(ctx, passes)()
	err = w.run(ctx, passes)
	return true, errors.Join(err, w.output.finish(ctx))
}

// renewLeases renews them, and keeps the metrics current, until stop is called.
func (c *Compactor) renewLeases(ctx context.Context, passes []*pass) (stop func()) {
	request := &ops.BeginCompactionRequest{}
	for _, p := range passes {
		request.Logs = append(request.Logs, ops.BeginCompaction{TopicID: p.TopicID, Partition: p.Partition, Pass: p.Pass})
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for sleep.By(ctx, c.worker.Clock, renewEvery) == nil {
			// After an error the passes go on: their swaps tell whether they still may.
			if renewed, err := c.plane.BeginCompaction(ctx, request); err == nil {
				for _, p := range passes {
					if !slices.ContainsFunc(renewed.Passes, p.sameAs) {
						p.lost.Store(true)
					}
				}
			}
			_, _ = c.findDue(ctx) // the next cycle reports a lasting error
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}
