package raftnode

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/internal/wallclock"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// core holds what all components of a node share: raft with its log and state, the node's identity, and its lifecycle.
//
// A running node leaves that state in one of two ways, and never returns to it. Close sets closing, and later cancels
// ctx. A fatal error sets failure, closes failed and cancels ctx at once; Close must still be called.
type core struct {
	config     Config
	logger     *slog.Logger
	logLimiter lograte.Lines // rate-limits repeated log lines
	metrics    *metrics

	// identity is the content of node.json. Readers load it without a lock, and must not modify it.
	identity atomic.Pointer[datadir.Identity]
	// identityMu serializes writes of node.json. It may be taken while repair.restoreMu is held, and no other lock of
	// this package is taken under it.
	identityMu sync.Mutex
	advertised string // address at which other nodes reach this node

	store        *store.Store
	snapshots    *datadir.Snapshots // raft's snapshot store, backed by the sync records of store
	fsm          *fsm.FSM
	log          *raftlog.Store
	cachedLog    raftlog.Cache // log with a cache of its newest entries; raft uses this one
	network      *peer.Network
	transport    *peer.Transport
	raft         *raft.Raft
	wallClock    *wallclock.Clock
	inFlight     inFlight
	missingState atomic.Pointer[missingState] // non-nil while a damaged state is being replaced

	ctx        context.Context // cancelled when the node stops
	cancel     context.CancelFunc
	goroutines sync.WaitGroup        // started by spawn
	failure    atomic.Pointer[error] // the first fatal error
	failed     chan struct{}         // closed after failure is set
	closing    atomic.Bool           // Close has been called
}

func newCore(config Config) *core {
	ctx, cancel := context.WithCancel(context.Background())
	return &core{
		config: config, logger: config.Logger, wallClock: wallclock.New(config.Now, config.ClockMaxSkew),
		inFlight: inFlight{maxEntries: config.MaxProposals, maxBytes: config.MaxProposalBytes},
		ctx:      ctx, cancel: cancel, failed: make(chan struct{}),
	}
}

// self returns the identity that this node presents in handshakes and reports.
func (c *core) self() peer.Party {
	id := c.identity.Load()
	return peer.Party{Cluster: id.Cluster, NodeID: id.NodeID, Instance: id.Instance, Addr: c.advertised}
}

// id returns this node's raft server ID, which never changes.
func (c *core) id() raft.ServerID { return c.identity.Load().ServerID() }

// spawn runs fn in a new goroutine. Close waits for it, so fn must return once the node stops.
func (c *core) spawn(fn func()) { c.goroutines.Go(fn) }

// fail stops the node permanently, because continuing would be unsafe. Only the first error is recorded, and every call
// returns that one. fail does not wait for goroutines, so any of them may call it.
func (c *core) fail(err error) error {
	if c.failure.CompareAndSwap(nil, &err) {
		c.logger.Error("this node has stopped after a fatal error and needs operator attention", "error", err)
		// node.json is updated before anyone is notified, because the owner exits once failed is closed.
		c.markStateCorrupt(err)
		close(c.failed)
		c.cancel()
	}
	return c.err()
}

// markStateCorrupt records in node.json that the state must not be used again, if err means that it is corrupt or has
// diverged. The next start then replaces the state.
func (c *core) markStateCorrupt(err error) {
	if !errors.Is(err, store.ErrCorrupt) && !errors.Is(err, errDiverged) {
		return
	}
	if err := c.updateIdentity(func(id *datadir.Identity) { id.Corrupt = err.Error() }); err != nil {
		c.logger.Error("cannot record that the state must be replaced", "error", err)
	}
}

// updateIdentity applies change to a copy of the identity, saves the copy to node.json, and then publishes it. In that
// order, the node never acts on something that it would forget in a crash.
func (c *core) updateIdentity(change func(*datadir.Identity)) error {
	c.identityMu.Lock()
	defer c.identityMu.Unlock()
	id := *c.identity.Load()
	change(&id)
	if err := id.Save(c.config.DataDir); err != nil {
		return err
	}
	c.identity.Store(&id)
	return nil
}

// err returns the fatal error that stopped the node, or nil.
func (c *core) err() error {
	if err := c.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// checkServing returns nil while the node accepts requests, NODE_CORRUPT after a fatal error, and SHUTTING_DOWN once
// Close has been called.
func (c *core) checkServing() error {
	if err := c.err(); err != nil {
		return corruptError(err)
	}
	if c.closing.Load() {
		return errShuttingDown
	}
	return nil
}

// view calls fn in a read transaction on the local state, without any consistency check. If the read finds corruption,
// the node stops.
func (c *core) view(fn func(*store.ReadTx) error) error {
	err := c.store.View(fn)
	switch {
	case errors.Is(err, store.ErrCorrupt):
		return corruptError(c.fail(err))
	case errors.Is(err, store.ErrClosed):
		return errShuttingDown
	}
	return err
}

// lastFSMIndex returns the applied index that the state must reach to contain everything up to the given raft index. It
// can be lower than index, because raft never passes its no-op and barrier entries to the state machine. Waiting for
// such an entry to be applied would block until the next write.
func (c *core) lastFSMIndex(index uint64) uint64 {
	seen := c.log.LastSeen(index)
	if seen <= c.fsm.Applied() {
		return seen
	}
	// The log only knows the types of entries that it still has, and the latest snapshot may be at a no-op or barrier
	// that has been compacted away. The state contains everything up to its snapshot, so there is nothing to wait for.
	if at, err := fsm.RecordedPosition(c.store); err == nil && seen <= at.Index {
		return c.fsm.Applied()
	}
	return seen
}

// servers returns the members in raft's latest configuration, which may not be committed yet.
func (c *core) servers() []raft.Server { return c.raft.GetConfiguration().Configuration().Servers }

// otherServers returns a copy of servers without this node.
func (c *core) otherServers(servers []raft.Server) []raft.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.ID == c.id() })
}

// nowMs returns this node's wall clock in Unix milliseconds.
func (c *core) nowMs() int64 { return c.wallClock.Now() }
