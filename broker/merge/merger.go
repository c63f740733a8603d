package merge

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// ControlPlane is what a Merger needs of the control plane to swap rows and to reclaim dead bytes.
type ControlPlane interface {
	rewrite.ControlPlane
	FindFilesToReclaim(context.Context, *ops.FindFilesToReclaimRequest, ...api.Option) (*ops.FindFilesToReclaimResponse, error)
	FindBatchesInFile(context.Context, *ops.FindBatchesInFileRequest, ...api.Option) (*ops.FindBatchesInFileResponse, error)
	MoveBatches(context.Context, *ops.MoveBatchesRequest, ...api.Option) (*ops.MoveBatchesResponse, error)
	IndexFiles(context.Context, *ops.IndexFilesRequest, ...api.Option) (*ops.IndexFilesResponse, error)
	Settings() ops.Settings
}

// StateReader calls a function with this node's state, as a stale read.
type StateReader = rewrite.StateReader

// SharedPlane is all that a Merger needs of the control plane when it has no state of its own.
type SharedPlane interface {
	ControlPlane
	Planner
}

var (
	_ SharedPlane = (*api.Embedded)(nil)
	_ SharedPlane = (*api.Remote)(nil)
)

// Merger merges the rows of partitions, cycle by cycle. Two mergers that pick the same rows do no harm: the control plane
// rejects the later swap.
type Merger struct {
	worker     *worker.Worker
	swapper    *rewrite.Swapper
	prefix     func() string
	config     Config
	planner    Planner
	nodeID     string // empty: it does not share
	sizes      sizes
	transfer   *rewrite.Transfer
	metrics    *metrics
	logLimiter lograte.Lines

	lag       lag
	swapIndex atomic.Uint64 // of the log, at the last swap

	// mu guards the fields below. It is held for a whole cycle, and so is taken before the locks of the pipeline and the transfer.
	mu        sync.Mutex
	buffer    buffer
	takeover  takeover
	stalls    map[partitionRange]stall
	busySince map[partitionRange]int64 // Unix ms
	prepared  *prepared
	reclaimer reclaimer
	upperDone int64 // the last turn in which the upper levels and reclaiming had nothing left
	settled   settledLevels
}

// Totals is what one cycle did.
type Totals struct {
	Objects  int64
	Bytes    int64
	Replaced int64 // batches
	Merged   int64 // batches that replaced them
	Refused  int64 // runs that had changed meanwhile
	More     bool  // there was more to merge than a cycle takes
	Damaged  int64 // batches that were left where they are, because they could not be read

	Moved      int64 // batches that were copied out of objects with dead bytes
	MovedBytes int64 // the size of their new objects
}

func (t *Totals) add(more Totals) {
	t.Objects += more.Objects
	t.Bytes += more.Bytes
	t.Replaced += more.Replaced
	t.Merged += more.Merged
	t.Refused += more.Refused
	t.Damaged += more.Damaged
	t.Moved += more.Moved
	t.MovedBytes += more.MovedBytes
}

// New makes a Merger for all partitions, of which one in a cluster is enough. It does nothing
// until it runs. config must be valid. prefix, known once it runs, is what the keys of new objects
// begin with. Objects with that prefix and those of cpnode's brokers (ops.IsBrokerKey) hold record
// batches; rows in others are left alone.
func New(config Config, plane ControlPlane, state StateReader, objects objectstore.Store, prefix func() string, deps worker.Deps) *Merger {
	m := newMerger(config, plane, objects, prefix, deps)
	m.planner = statePlanner{state, plane.Settings().Limits}
	return m
}

// NewShared makes the Merger of the broker that is registered for nodeID. Its Run shares the work
// with the other brokers in service, each of which should run one. The rest is as for New.
//
// A stateless broker passes Lag to [api.Remote.ReportMergeLag], because the leader may have no merger from which to learn the lag.
func NewShared(config Config, plane SharedPlane, nodeID string, objects objectstore.Store, prefix func() string, deps worker.Deps) *Merger {
	m := newMerger(config, plane, objects, prefix, deps)
	m.planner = plane
	m.nodeID = nodeID
	return m
}

// newMerger returns a Merger without its planner.
func newMerger(config Config, plane ControlPlane, objects objectstore.Store, prefix func() string, deps worker.Deps) *Merger {
	names := worker.Metrics{Prefix: "merger", Registerer: deps.Registerer}
	w := worker.New("merger", names, deps)
	m := &Merger{
		worker: w, prefix: prefix, swapper: rewrite.NewSwapper(w, plane, objects, prefix, "merged"),
		config: config, sizes: defaultSizes,
		logLimiter: lograte.Lines{For: time.Minute}, takeover: takeover{skipped: map[string]time.Time{}},
	}
	m.reclaimer.deferred = map[int64]deferral{}
	m.reclaimer.plane = plane
	m.metrics = newMetrics(names, m.Lag)
	m.transfer = rewrite.NewTransfer(objects, m.metrics.gets, m.metrics.read)
	return m
}

// cycle is one scan of the state, and the work that it finds.
type cycle struct {
	merger      *Merger
	maxCommitMs int64 // Unix ms: later commits are too young
	ring        ring
	maxItems    int

	ownRange   partitionRange // this broker's at level 0
	owners     ring           // of ownRange
	partitions int            // that have rows of level 0

	totals  Totals
	swapped int // runs that the state took
}

// untilNextInterval is the wait after a cycle that has left nothing to do before the next interval.
const untilNextInterval = time.Duration(math.MaxInt64)

// Run does this merger's share until ctx ends, at once and then every interval: sooner while there
// is more to do. It waits for a cycle under way, which ends with ctx.
func (m *Merger) Run(ctx context.Context) {
	m.worker.Repeat(ctx, func() (time.Duration, error) { return m.step(ctx) })
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropPrepared(ctx)
	m.buffer.release()
	m.lag.reset()
}

// step runs one cycle of Run, and returns the wait for the next. All brokers start their cycles together: each time another
// interval's commits have reached MinAge.
func (m *Merger) step(ctx context.Context) (wait time.Duration, err error) {
	if m.swapper.ReadOnly() != nil {
		m.lag.reset()
		return m.config.Interval, nil
	}
	var next time.Time
	_, err = m.inCycle(ctx, func(c *cycle) (err error) {
		next = time.UnixMilli((c.turn() + 1) * m.intervalMs()).Add(m.config.MinAge)
		wait, err = c.runShare(ctx)
		if m.worker.Clock.Since(m.buffer.used) >= keepBufferFor {
			m.buffer.release()
		}
		return err
	})
	return min(wait, max(m.worker.Clock.Until(next), 0)), err
}

func (m *Merger) intervalMs() int64 { return max(m.config.Interval.Milliseconds(), 1) }

// turn numbers the intervals since the epoch.
func (c *cycle) turn() int64 { return c.maxCommitMs / c.merger.intervalMs() }

// runShare does this broker's part. Level 0 comes first: it removes the most rows, and others wait for it.
func (c *cycle) runShare(ctx context.Context) (time.Duration, error) {
	m := c.merger
	b, oldest, err := c.findWork(ctx, m.nodeID)
	if err != nil || c.ring.self < 0 {
		return untilNextInterval, err
	}
	wait, err := c.sweep(ctx, &b)
	if err != nil || m.prepared != nil {
		return wait, err
	}
	if merged, err := c.takeOverRange(ctx, oldest); err != nil || merged {
		return 0, err
	}
	if m.upperDone == c.turn() {
		return wait, nil
	}
	again, err := c.mergeUpperUnlessSettled(ctx, oldest)
	if err != nil {
		return 0, err
	}
	// Reclaiming has its own time budget, since a busy cluster always has more to merge.
	more, err := c.reclaimShare(ctx, false)
	if again || more {
		return 0, err
	}
	m.upperDone = c.turn()
	return wait, err
}

// findWork finds the brokers to share with, this one's backlog at level 0, and the oldest unmerged file of each range.
func (c *cycle) findWork(ctx context.Context, self string) (b backlog, oldest map[partitionRange]int64, err error) {
	m := c.merger
	if oldest, err = c.findOldest(ctx, self); err != nil {
		return b, nil, err
	}
	c.ownRange, c.owners = c.ring.ownRange()
	switch first, found := oldest[c.ownRange]; {
	case !found:
	case c.ownRange == allPartitions:
		b, err = m.listFiles(ctx, first, c.maxCommitMs, c.maxItems)
	default:
		b, err = m.listRange(ctx, c.ownRange, c.maxCommitMs, c.partitions)
	}
	if err == nil {
		m.lag.first.Store(max(m.dueSince(b.files).UnixMilli(), 0))
	}
	return b, oldest, err
}

// RunOnce merges and reclaims all that is due now, in all partitions and whichever broker owns them. It waits for a running
// cycle first. The totals are valid even with an error.
func (m *Merger) RunOnce(ctx context.Context) (totals Totals, err error) {
	if err := m.swapper.ReadOnly(); err != nil {
		return totals, err
	}
	return m.inCycle(ctx, func(c *cycle) error {
		defer m.buffer.release()
		m.dropPrepared(ctx)
		for before, more := -1, false; c.swapped > before || more; {
			before = c.swapped
			b, _, err := c.findWork(ctx, "")
			if err == nil {
				_, err = c.sweep(ctx, &b)
			}
			if err == nil {
				c.totals.More, err = c.mergeUpper(ctx)
			}
			if err == nil && c.swapped == before {
				more, err = c.reclaimShare(ctx, true)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (m *Merger) inCycle(ctx context.Context, work func(*cycle) error) (Totals, error) {
	c := &cycle{merger: m}
	err := m.worker.Once(ctx, func(context.Context) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		c.maxCommitMs = max(m.worker.Clock.Now().Add(-m.config.MinAge).UnixMilli(), 1)
		return work(c)
	})
	if t := c.totals; t.Replaced > 0 {
		m.worker.Logger.Info("merged batches", "replaced", t.Replaced, "by", t.Merged, "objects", t.Objects, "bytes", t.Bytes)
	}
	if t := c.totals; t.Moved > 0 {
		m.worker.Logger.Info("moved batches out of objects with dead bytes", "batches", t.Moved, "bytes", t.MovedBytes)
	}
	return c.totals, err
}

func (m *Merger) dropPrepared(ctx context.Context) {
	if m.prepared != nil {
		m.discardAll(ctx, m.prepared.objects)
		m.prepared = nil
	}
}

// minDuration is the shortest time in which this broker may copy the bytes, given its share of the cluster's rate limit.
func (c *cycle) minDuration(bytes int64) time.Duration {
	rate := c.merger.config.MaxBytesPerSecond
	if rate == 0 {
		return 0
	}
	const longest = 365 * 24 * time.Hour // so that sums of paces do not overflow
	return time.Duration(min(float64(bytes)*float64(len(c.ring.nodes))/float64(rate)*float64(time.Second), float64(longest)))
}
