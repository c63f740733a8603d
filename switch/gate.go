package switchover

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// Config configures one broker's gate.
type Config struct {
	BrokerID int32
	// Interval is the time between two attempts to delete a local prefix.
	Interval time.Duration
	// RetryInitial is the time between two checks for due commits. It is also the backoff after a partition's first failed
	// commit, which doubles with each failure up to RetryMax.
	RetryInitial, RetryMax time.Duration
	// CommitTimeout limits one call to the control plane.
	CommitTimeout time.Duration
	// ReplicaLagMax is how long a follower may stay behind the leader's log end before it is removed from the ISR.
	ReplicaLagMax time.Duration
}

// DefaultConfig returns the default configuration for a broker.
func DefaultConfig(brokerID int32) Config {
	return Config{
		BrokerID: brokerID, Interval: time.Second, RetryInitial: 100 * time.Millisecond, RetryMax: 10 * time.Second,
		CommitTimeout: 30 * time.Second, ReplicaLagMax: 30 * time.Second,
	}
}

// Validate returns an error that names the first invalid field, or nil.
func (c *Config) Validate() error {
	if c.RetryMax < c.RetryInitial {
		return configerr.Errorf("RetryMax", "must be at least RetryInitial")
	}
	return cmp.Or(
		configerr.AtLeast("BrokerID", c.BrokerID, 0),
		configerr.AtLeast("Interval", c.Interval, 1),
		configerr.AtLeast("RetryInitial", c.RetryInitial, 1),
		configerr.AtLeast("CommitTimeout", c.CommitTimeout, 1),
		configerr.AtLeast("ReplicaLagMax", c.ReplicaLagMax, 1),
	)
}

// Deps holds the parts of the broker that the gate calls. Clock, Logger and Registerer may be nil, which means the real
// clock, no logging and no metrics.
type Deps struct {
	Remote       RemoteLog
	Diskless     DisklessLog
	Fetchers     Fetchers
	Failures     LogDirFailureHandler
	Producers    Producers
	Brokers      Brokers
	ControlPlane ControlPlane
	Clock        clockwork.Clock
	Logger       *slog.Logger
	Registerer   prometheus.Registerer
}

// Gate controls all access to one broker's local logs. It is safe for concurrent use. Role changes of the same partition are
// serialized.
type Gate struct {
	config Config
	deps   Deps
	clock  clockwork.Clock
	logger *slog.Logger

	// mu guards the partitions map, but not the partitions in it. No other lock is taken under it.
	mu         sync.RWMutex
	partitions map[ops.LogRef]*partition

	deletions     *queue        // partitions whose local prefix is to be deleted
	roleReapplies *queue        // partitions whose current role is to be applied again
	commitWake    chan struct{} // wakes the commit loop

	loops     sync.WaitGroup
	ctx       context.Context
	cancel    context.CancelFunc
	startOnce sync.Once
	hooks     hooks
}

// hooks let tests pause a goroutine at a named point. They are nil in production.
type hooks struct {
	reading   func() // runs before the local log is read, under the log lock
	parked    func() // runs before a read waits for more records, with no lock held
	woken     func() // runs when a waiting read resumes, with no lock held
	deleting  func() // runs before the deletion of a prefix takes the log lock
	promoting func() // runs before the promotion of a future log takes the log lock
}

func runHook(hook func()) {
	if hook != nil {
		hook()
	}
}

// New returns a gate. It does no background work until Start is called. config must be valid.
func New(config Config, deps Deps) *Gate {
	if deps.Clock == nil {
		deps.Clock = clockwork.NewRealClock()
	}
	if deps.Logger == nil {
		deps.Logger = slog.New(slog.DiscardHandler)
	}
	g := &Gate{
		config: config, deps: deps, clock: deps.Clock, logger: deps.Logger,
		partitions: map[ops.LogRef]*partition{}, deletions: newQueue(), roleReapplies: newQueue(), commitWake: make(chan struct{}, 1),
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.registerMetrics(deps.Registerer)
	return g
}

// Start starts the gate's three independent goroutines. One deletes local prefixes. One commits seals, phase flags and ISR
// changes. One applies a partition's role again after the classic fetcher has dropped the partition.
func (g *Gate) Start() {
	g.startOnce.Do(func() {
		g.loops.Go(g.deleteLoop)
		g.loops.Go(g.reapplyLoop)
		g.loops.Go(g.commitLoop)
	})
}

// Close fails waiting reads with ErrClosed, stops the gate's goroutines, and waits for the goroutines to exit. It does not
// close any log. It is idempotent.
func (g *Gate) Close() {
	g.cancel()
	// Use up the Once, so that a later or concurrent Start cannot add a goroutine during Wait.
	g.startOnce.Do(func() {})
	g.loops.Wait()
}

// Open hands this broker's local log of a partition to the gate. Call it before the first Apply for the partition. The
// broker remains responsible for closing the log, after Remove or Close.
func (g *Gate) Open(ref ops.LogRef, log LocalLog) error {
	p := g.findOrAddPartition(ref)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log != nil {
		return fmt.Errorf("switchover: partition %s-%d is already open", ref.TopicID, ref.Partition)
	}
	p.log = log
	return nil
}

// Remove stops a partition's fetchers, drops the partition from the gate, and returns its logs, which the caller must close.
// future is nil unless a directory move is in progress.
func (g *Gate) Remove(ref ops.LogRef) (log, future LocalLog, err error) {
	p, err := g.findPartition(ref)
	if err != nil {
		return nil, nil, err
	}
	p.roleMu.Lock()
	defer p.roleMu.Unlock()
	g.deps.Fetchers.StopClassic(ref)
	g.deps.Fetchers.StopConsolidation(ref)
	g.mu.Lock()
	delete(g.partitions, ref)
	g.mu.Unlock()
	log, future = p.detachLogs()
	p.changed.Wake()
	return log, future, nil
}

// Status describes one partition on this broker, for operators.
type Status struct {
	State  ops.PartitionState
	Leader bool // this broker leads
	// Offline says why the partition is not served here, "" if it is.
	Offline string
	// These are the offsets of the local log. They are all 0 if the broker has no replica.
	LogStart, LocalLogStart, HighWatermark, End int64
	// DeletionQueued reports whether the partition is queued for the deletion of its local prefix.
	DeletionQueued bool
}

// Status returns the status of a partition, or ErrUnknownPartition.
func (g *Gate) Status(ref ops.LogRef) (Status, error) {
	p, err := g.findPartition(ref)
	if err != nil {
		return Status{}, err
	}
	s := p.status(g.config.BrokerID)
	s.DeletionQueued = g.deletions.contains(ref)
	return s, nil
}

// findPartition returns a partition that the gate knows, or ErrUnknownPartition.
func (g *Gate) findPartition(ref ops.LogRef) (*partition, error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if p, ok := g.partitions[ref]; ok {
		return p, nil
	}
	return nil, fmt.Errorf("%w: %s-%d", ErrUnknownPartition, ref.TopicID, ref.Partition)
}

// findOrAddPartition returns a partition, and adds an empty one if the gate does not know it yet.
func (g *Gate) findOrAddPartition(ref ops.LogRef) *partition {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, ok := g.partitions[ref]
	if !ok {
		p = newPartition(ref)
		g.partitions[ref] = p
	}
	return p
}

// allPartitions returns a snapshot of the set of partitions, in no particular order.
func (g *Gate) allPartitions() []*partition {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return slices.Collect(maps.Values(g.partitions))
}

// wakeCommitLoop makes the commit loop run a pass without waiting for its next tick. It never blocks.
func (g *Gate) wakeCommitLoop() { wake.One(g.commitWake) }
