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
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/internal/raftlogger"
	"github.com/cpnode/cpnode/raftnode/internal/writetrace"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// Node is one running node. Its methods are safe for concurrent use.
//
// A Node consists of components, each of which depends only on those declared before it, and none on the Node itself:
// core, leadership, members, clocks, health, and the rest.
type Node struct {
	*core
	leadership *leadership
	members    *members
	clocks     *clocks
	health     *health
	catchUps   *catchUps
	repair     *repair
	divergence *divergence
	forwarding *forwarding
	elections  *earlyElections
	history    *historyGate

	lock            *datadir.Lock // exclusive lock on the data directory
	throttle        writeThrottle
	trace           writetrace.Trace
	confirmer       *confirmer                             // runs the ReadIndex rounds of linearizable reads
	backups         atomic.Int32                           // number of backups that are being read
	noteHandler     atomic.Pointer[func() json.RawMessage] // set by HandleNotes
	questionHandler atomic.Pointer[questionHandler]        // set by HandleQuestions
	retireHandler   atomic.Pointer[func() bool]            // set by HandleRetire
	retiring        atomic.Bool                            // retireHandler has been called
	// levelBlocker names the member that kept this node, as the leader, from raising the feature level to a served one.
	levelBlocker  atomic.Pointer[error]
	storeReport   atomic.Pointer[StoreReport]
	flusher       flusher
	syncedFrom    atomic.Uint64 // applied index when the last sync of the state began
	syncDue       chan struct{} // signals that enough changes have accumulated to sync the state
	inlineDropped chan struct{} // signals that a transaction has removed many inline records
	readers       readActivity
	inlineBytes   atomic.Int64 // bytes of inline records in the state after the last transaction

	raftStopped     chan struct{} // closed when all of raft's goroutines have exited
	raftShutdownErr error         // result of raft's Shutdown; valid once raftStopped is closed
	closeOnce       sync.Once
	closeErr        error
}

// Open starts a node on its data directory. It returns as soon as the node is running, which is before it has a leader
// and, at the first start, before the cluster is formed: see Ready.
//
// The error wraps ErrLocked, ErrNotDataDir, ErrOtherNode, ErrOtherCluster, ErrLogLost, ErrLogDamaged or
// store.ErrCorrupt, or names an invalid field of the Config. Its text says how to resolve it.
func Open(config Config) (*Node, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	n := newNode(config)
	if err := n.open(); err != nil {
		return nil, errors.Join(err, n.closeResources())
	}
	n.start()
	return n, nil
}

// newNode connects the components of a node to each other. It opens no files and starts no goroutines.
func newNode(config Config) *Node {
	c := newCore(config)
	n := &Node{core: c, syncDue: make(chan struct{}, 1), inlineDropped: make(chan struct{}, 1), flusher: newFlusher()}
	n.readers.opened = time.Now()
	n.leadership = newLeadership(c)
	n.members = newMembers(c, n.leadership)
	n.clocks = &clocks{core: c, leadership: n.leadership, members: n.members}
	n.health = &health{core: c, leadership: n.leadership, members: n.members, clocks: n.clocks}
	n.catchUps = &catchUps{core: c, members: n.members, space: &n.health.space}
	n.repair = &repair{core: c, members: n.members}
	n.divergence = &divergence{core: c, members: n.members}
	n.forwarding = &forwarding{core: c, leadership: n.leadership}
	n.history = newHistoryGate(c.config.AwaitOwner)
	n.elections = newEarlyElections(c, n.leadership, n.members)
	return n
}

// open locks the data directory and opens the state, the log, the raft port and raft, in that order. After an error, the
// caller must call closeResources to close what was already opened.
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
	// The log is checked before the port opens and raft starts, so that a node which has lost entries or votes cannot
	// take part in an election.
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

// slowOpenThreshold is how long opening the state may take before it is logged. Beyond it, the state rather than the
// election determines the startup time.
const slowOpenThreshold = 500 * time.Millisecond

// openFiles opens the state, the state machine and the log. The state comes first: its sync records serve as raft's
// snapshots, and the log consults them to decide which entries it may delete.
func (n *Node) openFiles(dir string) (err error) {
	began := time.Now()
	if err := n.repair.openState(dir); err != nil {
		return err
	}
	if took := time.Since(began); took >= slowOpenThreshold {
		n.logger.Info("startup waited for all pages of the state to be read and verified", "took", took.Round(time.Millisecond))
	}
	if err := n.checkCluster(); err != nil {
		return err
	}
	n.fsm, err = fsm.New(n.store, fsm.Owner{
		Stopped: func(err error) { n.fail(err) }, NoSpace: n.health.retryOnNoSpace("entries", &n.health.space.applyBlocked),
		Held: n.heldCallback(), Committed: n.onStateCommitted,
		Cluster: func() [16]byte { return n.identity.Load().Cluster },
	})
	if err != nil {
		return err
	}
	n.divergence.checkpoints.wake = make(chan struct{}, 1)
	n.fsm.OnCheckpoint(n.divergence.checkpoints.add)
	n.snapshots = &datadir.Snapshots{Store: n.store, Instead: n.repair.missingPosition, Stream: n.fsm.Stream}
	n.snapshots.FirstIndex = func() (uint64, error) { return n.log.FirstIndex() } // the log is opened below
	return n.openLog(dir)
}

// checkCluster returns ErrOtherCluster if the state file belongs to a different cluster than node.json names. A state
// without a cluster ID is accepted.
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

// openNetwork binds the raft port. No connection is accepted until start is called.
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
	n.advertised = n.advertisedAddr()
	return nil
}

// advertisedAddr returns the address at which other nodes reach this node: Config.RaftAdvertise, else this node's entry
// in Config.Peers, else the address that it listens on.
func (n *Node) advertisedAddr() string {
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

// openRaft creates the transport and starts raft. raft.NewRaft panics if it cannot read the log, so a panic is converted
// to an error.
func (n *Node) openRaft() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("raft: %v", p)
		}
	}()
	logger := raftlogger.New(n.logger)
	n.confirmer = newConfirmer(n, n.config.confirm)
	n.health.freshness.hasApplied = n.health.hasApplied
	n.forwarding.pool = peer.NewPool(n.members.dialKind(peer.KindForward))
	// The callback sees each incoming RPC, except heartbeats, before raft does.
	n.transport = peer.NewTransport(n.advertised, n.members.dialKind(peer.KindRaft), logger, func(rpc *raft.RPC) {
		n.maskCandidateID(rpc)
		n.health.freshness.observe(rpc, n.raft.CurrentTerm())
	}, n.heartbeatNeedsMainLoop)
	notices := make(chan bool, 1)
	config := n.config.RaftConfig()
	config.LocalID = n.id()
	config.Logger = logger
	config.NotifyCh = notices
	n.cachedLog.Store = n.log
	transport := resumingTransport{watchedTransport{votingTransport{n.transport}, n.catchUps}, n}
	n.raft, err = raft.NewRaft(config, &timedFSM{n.fsm, n}, &n.cachedLog, n.log, n.snapshots, transport)
	if err != nil {
		return err
	}
	n.raft.RegisterObserver(raft.NewObserver(nil, false, n.leadership.observe))
	// Only the first call of raft's Shutdown returns a future that waits for raft's goroutines. So this goroutine is the
	// only caller, and everyone else waits for raftStopped.
	n.raftStopped = make(chan struct{})
	go func() {
		select {
		case <-n.ctx.Done():
		case <-n.members.removed:
		}
		n.raftShutdownErr = n.raft.Shutdown().Error()
		close(n.raftStopped)
	}()
	n.log.HaltWith(func(err error) { n.fail(err) })
	n.spawn(func() { n.leadership.monitorLeadership(notices, n.establishLeadership) })
	return nil
}

// heartbeatNeedsMainLoop reports whether a heartbeat of the given term must be handled by raft's main loop instead of
// its fast path. That is the case if it would advance a follower's term or end a candidacy, because such a change must
// not race with a vote: see peer.Transport.SetHeartbeatHandler.
//
// A leader always uses the fast path. Its main loop may be blocked on the disk, and it must still learn of its
// successor.
func (n *Node) heartbeatNeedsMainLoop(term uint64) bool {
	switch n.raft.State() {
	case raft.Follower:
		return term > n.raft.CurrentTerm()
	case raft.Candidate:
		return true
	default:
		return false
	}
}

// start begins accepting connections on the raft port, and starts the node's background goroutines.
func (n *Node) start() {
	n.network.Handle(peer.KindRaft, n.elections.serveRaft)
	n.network.Handle(peer.KindTerm, func(conn net.Conn, _ peer.Party) { peer.ServeTerms(conn, n.log.Term) })
	n.network.Handle(peer.KindForward, n.forwarding.serveForwarded)
	n.network.Handle(peer.KindControl, n.serveControl)
	n.network.Handle(peer.KindState, n.serveState)
	n.network.Start()
	n.spawn(func() { n.confirmer.run(n.ctx) })
	n.spawn(n.syncState)
	n.spawn(n.limitLogSize)
	n.spawn(n.catchUps.reviewRegularly)
	n.spawn(n.eraseRegularly)
	n.spawn(n.health.monitor)
	n.spawn(n.members.probeLeader)
	n.spawn(n.elections.watchLeader)
	n.spawn(n.flushState)
	n.spawn(n.divergence.verifyCheckpoints)
	n.spawn(n.clocks.persistSettledClock)
	n.spawn(n.repair.refetch)
	n.spawn(n.logUnservedLevel)
	n.spawn(func() {
		if err := n.members.joinOrBootstrap(); err != nil && n.ctx.Err() == nil {
			n.fail(fmt.Errorf("form the cluster: %w", err))
			return
		}
		n.members.watchForRemoval(n.ctx)
	})
}

// Err returns the fatal error that stopped the node, or nil if there was none. Close is not a fatal error.
func (n *Node) Err() error { return n.err() }

// Stopped returns a channel that is closed when the node has stopped after a fatal error, which Err returns. The caller
// should then call Close and exit.
func (n *Node) Stopped() <-chan struct{} { return n.failed }

// drainTimeout bounds how long Close waits for proposals that are in flight.
const drainTimeout = 5 * time.Second

// Close shuts the node down. It rejects new requests, cancels the functions registered with WhileLeading, waits briefly
// for proposals in flight, transfers leadership, and closes the node's files. It is idempotent.
func (n *Node) Close() error {
	n.closing.Store(true)
	n.closeOnce.Do(func() {
		// The order matters. Leader tasks are cancelled first, because they propose entries. Proposals are drained while
		// this node is still the leader, so that their callers get a result instead of OUTCOME_UNKNOWN. The transfer
		// needs raft and the network, which are closed last.
		n.leadership.stopTasks()
		n.drainProposals()
		n.transferBeforeClose()
		n.closeErr = n.closeResources()
	})
	return n.closeErr
}

// drainProposals rejects new proposals and waits, for at most drainTimeout, until those in flight have a result. raft
// never completes the futures that are still queued when it shuts down.
func (n *Node) drainProposals() {
	select {
	case <-n.inFlight.close():
	case <-n.ctx.Done():
	case <-time.After(drainTimeout):
	}
}

// transferBeforeClose transfers leadership, if this node has it, so that the cluster need not wait for an election
// timeout. A failure is only logged.
func (n *Node) transferBeforeClose() {
	if n.Err() != nil || n.leadership.activeTerm() == nil || n.members.isSoleVoter() {
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, transferTimeout)
	defer cancel()
	if err := n.Transfer(ctx, ""); err != nil {
		n.logger.Warn("leadership transfer failed", "error", err)
		return
	}
	// This node steps down as soon as it sees the successor's term, which may be before it has voted. The successor needs that vote if
	// its request to the other follower is lost, as on a connection from before that follower's restart.
	ctx, cancelVote := context.WithTimeout(ctx, voteTimeout)
	defer cancelVote()
	for ctx.Err() == nil {
		if leader := n.LeaderID(); leader != "" && leader != n.config.NodeID {
			return
		}
		_ = sleep.For(ctx, transferCheckInterval) // the loop's condition notices the end of ctx
	}
}

// voteTimeout bounds how long a closing leader waits for the election of its successor.
const voteTimeout = 500 * time.Millisecond

// closeResources stops all goroutines and closes whatever has been opened. It also works on a partly opened node.
func (n *Node) closeResources() error {
	// Invariant: a resource is closed only after everything that uses it has stopped. So raft stops first, then the
	// network and this package's goroutines, then the state machine, the state and the log. The directory lock is
	// released last, so that no other process can open files that are still being written.
	n.cancel()
	var errs []error
	if n.raftStopped != nil {
		n.transport.Mute() // abort outgoing RPCs instead of waiting for them
		<-n.raftStopped    // raft calls the state machine and the log until here
		errs = append(errs, n.raftShutdownErr)
	}
	// The flusher must outlive raft, whose shutdown can wait for the state machine's open transaction.
	close(n.flusher.stop)
	if n.transport != nil {
		errs = append(errs, n.transport.Close())
	}
	if n.network != nil {
		errs = append(errs, n.network.Close())
	}
	if n.forwarding.pool != nil {
		n.forwarding.pool.Close()
	}
	n.members.controlPools.close()
	n.goroutines.Wait()
	if n.fsm != nil && n.Err() == nil && n.fsm.Err() == nil {
		errs = append(errs, n.fsm.Sync()) // so that the next start replays fewer entries
	}
	if n.fsm != nil {
		if err := n.fsm.Close(); !store.NoSpace(err) { // entries that did not fit on the disk are still in the log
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
