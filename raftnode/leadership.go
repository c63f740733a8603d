package raftnode

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// leadership tracks whether this node may act as the leader. There are three states:
//   - Not the leader: current is nil. An election moves the node to the next state.
//   - Elected: raft considers this node the leader, but current is still nil while establishLeadership prepares. Writes
//     and linearizable reads are rejected, and forwarded requests wait.
//   - Active: activate has set current. The node serves requests, and the leader tasks run.
//
// Every notification from raft ends the last two states. Notifications arrive late, so activeTerm also checks raft's
// role and term on each call.
type leadership struct {
	*core
	current        atomic.Pointer[leaderTerm]
	reportedLeader atomic.Pointer[leaderInfo] // nil unless the disk hangs: see leader_discovery.go
	tasks          *leaderTasks
	writeGate
	leaderChanged wake.All // woken when the known leader changes, or this node becomes active
}

func newLeadership(c *core) *leadership { return &leadership{core: c, tasks: newLeaderTasks(c.ctx)} }

// leaderTerm is one term in which this node is the active leader. It begins after the barrier, so the state contains
// everything that earlier terms committed.
type leaderTerm struct {
	term uint64
	ctx  context.Context // cancelled when leadership ends
}

// barrierRetry is the pause between attempts to establish leadership.
const barrierRetry = 50 * time.Millisecond

// monitorLeadership consumes raft's leadership notifications until the node stops. After each election it runs establish
// in a new goroutine, with a context that the next notification cancels. It must not block, because raft's main loop
// waits for it to receive.
func (l *leadership) monitorLeadership(notices <-chan bool, establish func(context.Context)) {
	cancelTerm := func() {} // cancels the context of the current leadership
	defer func() { cancelTerm() }()
	for {
		select {
		case isLeader := <-notices:
			// The context is cancelled before current is cleared. activate depends on this order.
			cancelTerm()
			l.current.Store(nil)
			if !isLeader {
				l.logger.Info("no longer the leader")
				continue
			}
			ctx, cancel := context.WithCancel(l.ctx)
			cancelTerm = cancel
			l.spawn(func() { establish(ctx) })
		case <-l.ctx.Done():
			l.current.Store(nil)
			return
		}
	}
}

// activate makes this node accept writes and linearizable reads in t. It returns false if t has already ended.
func (l *leadership) activate(t *leaderTerm) bool {
	// monitorLeadership cancels t.ctx and then clears current; this function sets current and then checks t.ctx. In any
	// interleaving, one of the two removes a term that has ended.
	l.current.Store(t)
	if t.ctx.Err() != nil {
		l.current.CompareAndSwap(t, nil)
		return false
	}
	l.leaderChanged.Wake()
	return true
}

// activeTerm returns the term in which this node is the active leader, or nil. It uses only local knowledge, so a
// deposed leader may not know yet. Linearizable reads also need the confirmer.
func (l *leadership) activeTerm() *leaderTerm {
	t := l.current.Load()
	if t == nil || !l.stillLeads(t) {
		return nil
	}
	return t
}

// stillLeads reports whether this node, as far as it knows, is still the leader in t and has not muted itself.
func (l *leadership) stillLeads(t *leaderTerm) bool {
	// The log's term is checked as well as raft's, because only the former never goes back: see raftlog.Store.Term.
	return l.raft.State() == raft.Leader && !l.transport.IsMute() && l.raft.CurrentTerm() == t.term && l.log.Term() == t.term
}

// hasLeaderContact reports whether this node, as a follower, has heard from its leader within the heartbeat timeout.
func (l *leadership) hasLeaderContact() bool {
	return l.leaderID() != "" && time.Since(l.raft.LastContact()) < l.config.HeartbeatTimeout
}

// hasOtherLeader reports whether raft knows a leader other than this node.
func (l *leadership) hasOtherLeader() bool {
	_, leader := l.raft.LeaderWithID()
	return leader != "" && leader != l.id()
}

// LeaderID returns the name of the node that this node considers the leader, or "" if it knows none. It is cheap.
func (n *Node) LeaderID() string { return n.leadership.leaderID() }

// Leading reports whether this node can act as the leader. One whose disk hangs cannot, although LeaderID may still name it.
func (n *Node) Leading() bool { return n.leadership.activeTerm() != nil }

// leaderID returns the node name of knownLeader, or "" if there is none.
func (l *leadership) leaderID() string {
	return peer.NameOf(l.knownLeader().id)
}
