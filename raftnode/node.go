package raftnode

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/internal/keyfiles"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/internal/raftlogger"
	"github.com/cpnode/cpnode/raftnode/internal/writetrace"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// Node is one running node. Its methods may be called from any goroutine.
//
// Its parts know of those before them, not of those after, nor of the node: core, leadership,
// members, clocks, health, and the rest.
type Node struct {
	*core
	leadership *leadership
	members    *members
	clocks     *clocks
	health     *health
	repair     *repair
	divergence *divergence
	forwarding *forwarding

	lock        *datadir.Lock
	throttle    writeThrottle
	trace       writetrace.Trace
	confirmer   *confirmer
	backups     atomic.Int32 // that are being read
	note        atomic.Pointer[func() json.RawMessage]
	retire      atomic.Pointer[func() bool]
	retired     atomic.Bool // retire has been called
	storeReport atomic.Pointer[StoreReport]
	flusher     flusher
	syncedFrom  atomic.Uint64 // the applied index when the last sync point began
	due         chan struct{} // many transactions were made since the last sync point
	gathered    chan struct{} // a transaction has dropped many inline records
	readers     readers
	inlineBytes atomic.Int64 // after the last transaction

	raftEnded  chan struct{} // closed when nothing of raft's runs any more
	raftError  error         // of its end
	closed     sync.Once
	closeError error
}

// Open starts a node on its data directory. It returns as soon as the node runs,
// which is before it has a leader and, the first time, before its cluster is
// formed: see Ready. The errors say what to do: ErrLocked, ErrNotDataDir, ErrOtherNode,
// ErrOtherCluster, ErrLogLost, ErrLogDamaged, store.ErrCorrupt, or an invalid Config.
func Open(config Config) (*Node, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	n := newNode(config)
	if err := n.open(); err != nil {
		return nil, errors.Join(err, n.release())
	}
	n.start()
	return n, nil
}

func newNode(config Config) *Node {
	c := newCore(config)
	n := &Node{core: c, due: make(chan struct{}, 1), gathered: make(chan struct{}, 1), flusher: newFlusher()}
	n.readers.opened = time.Now()
	n.leadership = newLeadership(c)
	n.members = newMembers(c, n.leadership)
	n.clocks = &clocks{core: c, leadership: n.leadership, members: n.members}
	n.health = &health{core: c, leadership: n.leadership, members: n.members, clocks: n.clocks}
	n.repair = &repair{core: c, members: n.members}
	n.divergence = &divergence{core: c, members: n.members}
	n.forwarding = &forwarding{core: c, leadership: n.leadership}
	return n
}

// open makes all parts; what it made before an error is released by the caller.
func (n *Node) open() (err error) {
	dir := n.config.DataDir
	n.metrics = newMetrics(n.config.Registerer)
	if n.lock, err = datadir.LockDir(dir); err != nil {
		return err
	}
	id, err := datadir.Load(dir, n.config.NodeID)
	if err != nil {
		return err
	}
	n.identity.Store(&id)
	if err := n.openFiles(dir); err != nil {
		return err
	}
	n.health.openSpace()
	if err := n.checkLog(); err != nil {
		return err
	}
	if err := n.openNetwork(); err != nil {
		return err
	}
	if err := n.openRaft(); err != nil {
		return err
	}
	return n.metrics.register(n.gauges())
}

// slowOpen is the time from which the state, not the election, is what a start waits for.
const slowOpen = 500 * time.Millisecond

// openFiles opens the state first: its records are raft's snapshots, which the log
// asks how much of it may be deleted.
func (n *Node) openFiles(dir string) (err error) {
	began := time.Now()
	if err := n.repair.openState(dir); err != nil {
		return err
	}
	if took := time.Since(began); took >= slowOpen {
		n.logger.Info("startup waited for all pages of the state to be read and verified", "took", took.Round(time.Millisecond))
	}
	if err := n.checkCluster(); err != nil {
		return err
	}
	n.fsm, err = fsm.New(n.store, fsm.Owner{
		Stopped: func(err error) { n.fail(err) }, NoSpace: n.health.retryOnNoSpace("entries", &n.health.space.apply),
		Held: n.held(), Committed: n.committed,
		Cluster: func() [16]byte { return n.identity.Load().Cluster },
	})
	if err != nil {
		return err
	}
	n.divergence.checkpoints.wake = make(chan struct{}, 1)
	n.fsm.OnCheckpoint(n.divergence.checkpoints.add)
	n.snapshots = &datadir.Snapshots{Store: n.store, Instead: n.repair.instead, Stream: n.fsm.Stream}
	return n.openLog(dir)
}

// checkCluster refuses a state that was made in another cluster than the directory's.
func (n *Node) checkCluster() error {
	var state peer.ClusterID
	if err := n.store.View(func(tx *store.ReadTx) error { state = tx.Meta().ClusterID; return nil }); err != nil {
		return err
	}
	if own := n.identity.Load().Cluster; state != own && state != (peer.ClusterID{}) {
		return fmt.Errorf("%w: the state belongs to cluster %s, the directory to %s; restore the original state file, or if "+
			"cpnode recover was interrupted run it again", ErrOtherCluster, state, own)
	}
	return nil
}

// openNetwork makes the raft port, through which nobody comes before start.
func (n *Node) openNetwork() error {
	security, err := n.config.Security().Open(n.logger)
	if err != nil {
		return err
	}
	n.health.certificate = keyfiles.Expiry{Ends: security.Ends, For: "the raft port", Peer: "other node", Logger: n.logger}
	if n.network, err = peer.Listen(n.config.RaftAddr, peer.Options{
		Security: security, Logger: n.logger, Self: n.self, Judge: n.members.admitConnection,
		Listen: n.config.Surroundings.Listen, Dial: n.config.Surroundings.Dial,
	}); err != nil {
		return err
	}
	n.advertised = n.advertise()
	return nil
}

// advertise is where others reach this node.
func (n *Node) advertise() string {
	if n.config.RaftAdvertise != "" {
		return n.config.RaftAdvertise
	}
	for _, p := range n.config.Peers {
		if p.ID == n.config.NodeID {
			return p.Addr
		}
	}
	return n.network.Addr()
}

// openRaft makes raft, which panics on a log it cannot read.
func (n *Node) openRaft() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("raft: %v", p)
		}
	}()
	logger := raftlogger.New(n.logger)
	n.confirmer = newConfirmer(n, n.config.confirm)
	n.health.fresh.applied = n.health.caughtUp
	n.forwarding.forwards = peer.NewPool(n.members.dialKind(peer.KindForward))
	n.transport = peer.NewTransport(n.advertised, n.members.dialKind(peer.KindRaft), logger, func(rpc *raft.RPC) {
		n.maskCandidateID(rpc)
		n.health.fresh.observe(rpc, n.raft.CurrentTerm())
	}, n.moves)
	notices := make(chan bool, 1)
	config := n.config.RaftConfig()
	config.LocalID = n.id()
	config.Logger = logger
	config.NotifyCh = notices
	n.cachedLog.Store = n.log
	n.raft, err = raft.NewRaft(config, &timedFSM{n.fsm, n}, &n.cachedLog, n.log, n.snapshots, n.transport)
	if err != nil {
		return err
	}
	n.raft.RegisterObserver(raft.NewObserver(nil, false, n.leadership.observe))
	// raft says only to who ends it first when it has ended: that is one, for all others.
	n.raftEnded = make(chan struct{})
	go func() {
		select {
		case <-n.ctx.Done():
		case <-n.members.removed:
		}
		n.raftError = n.raft.Shutdown().Error()
		close(n.raftEnded)
	}()
	n.log.HaltWith(func(err error) { n.fail(err) })
	n.run(func() { n.leadership.lead(notices, n.takeOver) })
	return nil
}

// moves says whether a heartbeat would change the term of a follower, or end a candidacy. Such
// heartbeats go through raft's main loop. Those to a leader never do: its main loop may hang,
// and it must still hear of the next leader.
func (n *Node) moves(term uint64) bool {
	switch n.raft.State() {
	case raft.Follower:
		return term > n.raft.CurrentTerm()
	case raft.Candidate:
		return true
	default:
		return false
	}
}

// start lets the others in and this node out.
func (n *Node) start() {
	n.network.Handle(peer.KindRaft, n.transport.Serve)
	n.network.Handle(peer.KindTerm, func(conn net.Conn, _ peer.Party) { peer.ServeTerms(conn, n.log.Term) })
	n.network.Handle(peer.KindForward, n.forwarding.serveForwarded)
	n.network.Handle(peer.KindControl, n.serveControl)
	n.network.Handle(peer.KindState, n.serveState)
	n.network.Start()
	n.run(func() { n.confirmer.run(n.ctx) })
	n.run(n.syncState)
	n.run(n.boundLog)
	n.run(n.eraseRegularly)
	n.run(n.health.watch)
	n.run(n.members.probeLeader)
	n.run(n.flushState)
	n.run(n.divergence.verifyCheckpoints)
	n.run(n.clocks.noteClock)
	n.run(n.repair.refetch)
	n.run(func() {
		if err := n.members.joinOrBootstrap(); err != nil && n.ctx.Err() == nil {
			n.fail(fmt.Errorf("form the cluster: %w", err))
			return
		}
		n.members.watchForRemoval(n.ctx)
	})
}

// Err is why the node has stopped, nil while it runs. It stays nil after Close.
func (n *Node) Err() error { return n.err() }

// Stopped is closed when the node has stopped by itself; Err says why. The owner
// then closes it, and exits.
func (n *Node) Stopped() <-chan struct{} { return n.failed }

const drainTimeout = 5 * time.Second

// Close stops the node: it ends what WhileLeading began, takes no more requests, waits
// a moment for those it has, hands leadership over, and closes its files. It is idempotent.
func (n *Node) Close() error {
	n.closing.Store(true)
	n.closed.Do(func() {
		n.leadership.stopTasks()
		n.drain()
		n.handOver()
		n.closeError = n.release()
	})
	return n.closeError
}

// drain waits for the outcomes of what was proposed. raft leaves those without an
// answer that are queued when it is shut down.
func (n *Node) drain() {
	select {
	case <-n.inFlight.close():
	case <-n.ctx.Done():
	case <-time.After(drainTimeout):
	}
}

// handOver lets another node lead, so that the cluster need not find out that this
// one is gone.
func (n *Node) handOver() {
	if n.Err() != nil || n.leadership.leading() == nil || n.members.soleVoter() {
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, transferTimeout)
	defer cancel()
	if err := n.Transfer(ctx, ""); err != nil {
		n.logger.Warn("leadership transfer failed", "error", err)
	}
}

// release closes what was opened, in the order of use: first what calls, then what
// is called, the lock last.
func (n *Node) release() error {
	n.cancel()
	var errs []error
	if n.raftEnded != nil {
		n.transport.Mute() // what is being sent is not waited for
		<-n.raftEnded      // what raft calls is closed below
		errs = append(errs, n.raftError)
	}
	close(n.flusher.stop)
	if n.transport != nil {
		errs = append(errs, n.transport.Close())
	}
	if n.network != nil {
		errs = append(errs, n.network.Close())
	}
	if n.forwarding.forwards != nil {
		n.forwarding.forwards.Close()
	}
	n.done.Wait()
	if n.fsm != nil && n.Err() == nil && n.fsm.Err() == nil {
		errs = append(errs, n.fsm.Sync()) // the next start reads less of the log
	}
	if n.fsm != nil {
		if err := n.fsm.Close(); !store.NoSpace(err) { // the log has what found no room
			errs = append(errs, err)
		}
	}
	if n.store != nil {
		errs = append(errs, n.store.Close())
	}
	if n.log != nil {
		errs = append(errs, n.log.Close())
	}
	if n.metrics != nil {
		n.metrics.unregister()
	}
	if n.lock != nil {
		errs = append(errs, n.lock.Close())
	}
	return errors.Join(errs...)
}
