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
	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/internal/wallclock"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/raftnode/raftlog"
	"github.com/cpnode/cpnode/store"
)

// core is what all parts of a node stand on: raft with its log and state, who the node is, and
// its end.
type core struct {
	config  Config
	logger  *slog.Logger
	quiet   lograte.Lines
	metrics *metrics

	identity   atomic.Pointer[datadir.Identity]
	noting     sync.Mutex // held while node.json changes
	advertised string     // where others reach this node

	store     *store.Store
	snapshots *datadir.Snapshots // that raft sees, which are records of the store
	fsm       *fsm.FSM
	log       *raftlog.Store
	cachedLog raftlog.Cache // log, as raft uses it
	network   *peer.Network
	transport *peer.Transport
	raft      *raft.Raft
	wall      *wallclock.Clock
	inFlight  inFlight
	missing   atomic.Pointer[missingState] // nil: the state is there

	ctx     context.Context // ends when the node stops
	cancel  context.CancelFunc
	done    sync.WaitGroup // goroutines that end with ctx
	failure atomic.Pointer[error]
	failed  chan struct{}
	closing atomic.Bool
}

func newCore(config Config) *core {
	ctx, cancel := context.WithCancel(context.Background())
	return &core{
		config: config, logger: config.Logger, wall: wallclock.New(config.Now, config.ClockMaxSkew),
		inFlight: inFlight{maxEntries: config.MaxProposals, maxBytes: config.MaxProposalBytes},
		ctx:      ctx, cancel: cancel, failed: make(chan struct{}),
	}
}

// self is this node as it introduces itself.
func (c *core) self() peer.Party {
	id := c.identity.Load()
	return peer.Party{Cluster: id.Cluster, NodeID: id.NodeID, Instance: id.Instance, Addr: c.advertised}
}

// id is this node's server id, which never changes.
func (c *core) id() raft.ServerID { return c.identity.Load().ServerID() }

// run runs fn beside, until it returns; Close waits for it.
func (c *core) run(fn func()) { c.done.Go(fn) }

// fail stops the node for good, in a state that it would be wrong to go on from.
// It returns why: the first error it was called with. It does not wait.
func (c *core) fail(err error) error {
	if c.failure.CompareAndSwap(nil, &err) {
		c.logger.Error("this node has stopped after a fatal error and needs operator attention", "error", err)
		c.remember(err)
		close(c.failed)
		c.cancel()
	}
	return c.err()
}

// remember notes in node.json that the state must not be used again: the next start
// replaces it.
func (c *core) remember(err error) {
	if !errors.Is(err, store.ErrCorrupt) && !errors.Is(err, ErrDiverged) {
		return
	}
	if err := c.note(func(id *datadir.Identity) { id.Corrupt = err.Error() }); err != nil {
		c.logger.Error("cannot record that the state must be replaced", "error", err)
	}
}

// note changes node.json, and then what this process knows of itself.
func (c *core) note(change func(*datadir.Identity)) error {
	c.noting.Lock()
	defer c.noting.Unlock()
	id := *c.identity.Load()
	change(&id)
	if err := id.Save(c.config.DataDir); err != nil {
		return err
	}
	c.identity.Store(&id)
	return nil
}

// err is why the node has stopped, nil while it runs.
func (c *core) err() error {
	if err := c.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// serving is nil while the node takes requests.
func (c *core) serving() error {
	if err := c.err(); err != nil {
		return corruptError(err)
	}
	if c.closing.Load() {
		return errShuttingDown
	}
	return nil
}

// view reads the state; damage found on the way stops the node.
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

// lastSeen is the last entry at or below index that the state must have to hold all
// up to index. The newest record of the state may stand at an entry of raft's own, which
// no state ever sees, and which the log may have dropped. Then nothing up to there is missing.
func (c *core) lastSeen(index uint64) uint64 {
	seen := c.log.LastSeen(index)
	if seen <= c.fsm.Applied() {
		return seen
	}
	if at, err := fsm.RecordedPosition(c.store); err == nil && seen <= at.Index {
		return c.fsm.Applied()
	}
	return seen
}

// servers is raft's latest configuration.
func (c *core) servers() []raft.Server { return c.raft.GetConfiguration().Configuration().Servers }

// others is the servers but this node.
func (c *core) others(servers []raft.Server) []raft.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.ID == c.id() })
}

func (c *core) clock() int64 { return c.wall.Now() }
