package raftnode

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// leadership is whether this node leads, since when, and what it does meanwhile.
type leadership struct {
	*core
	leads   atomic.Pointer[tenure]
	hearsay atomic.Pointer[elected] // nil unless the disk hangs: see leader_hearsay.go
	tasks   *leaderTasks
	held
	elections wake.All // when another node leads, or none, or this one is open
}

func newLeadership(c *core) *leadership { return &leadership{core: c, tasks: newLeaderTasks(c.ctx)} }

// tenure is one term of this node as leader, from its barrier on: the state
// holds everything that earlier terms committed.
type tenure struct {
	term uint64
	ctx  context.Context // ends with it
}

// barrierRetry is the pause between attempts to take over.
const barrierRetry = 50 * time.Millisecond

// lead follows raft's notices of leadership until they end, and runs takeOver in each. It never
// blocks for long: raft waits for it.
func (l *leadership) lead(notices <-chan bool, takeOver func(context.Context)) {
	end := func() {} // ends the present leadership
	defer func() { end() }()
	for {
		select {
		case leads := <-notices:
			end()
			l.leads.Store(nil)
			if !leads {
				l.logger.Info("no longer the leader")
				continue
			}
			ctx, cancel := context.WithCancel(l.ctx)
			end = cancel
			l.run(func() { takeOver(ctx) })
		case <-l.ctx.Done():
			l.leads.Store(nil)
			return
		}
	}
}

// begin opens the node for writes and linearizable reads, unless t has ended already.
func (l *leadership) begin(t *tenure) bool {
	l.leads.Store(t)
	if t.ctx.Err() != nil { // lost meanwhile, and cleared before it was set
		l.leads.CompareAndSwap(t, nil)
		return false
	}
	l.elections.Wake()
	return true
}

// leading is this node's present leadership, or nil.
func (l *leadership) leading() *tenure {
	t := l.leads.Load()
	if t == nil || !l.holds(t) {
		return nil
	}
	return t
}

// holds says whether this node still leads in t's term, as far as it knows.
func (l *leadership) holds(t *tenure) bool {
	return l.raft.State() == raft.Leader && !l.transport.IsMute() && l.raft.CurrentTerm() == t.term && l.log.Term() == t.term
}

// hearsLeader says whether this node, a follower, was in touch with its leader
// within the time after which it would stand for election.
func (l *leadership) hearsLeader() bool {
	return l.leaderID() != "" && time.Since(l.raft.LastContact()) < l.config.HeartbeatTimeout
}

func (l *leadership) anotherLeads() bool {
	_, leader := l.raft.LeaderWithID()
	return leader != "" && leader != l.id()
}

// LeaderID is the node that this one takes for the leader, empty when it knows
// none. It is cheap.
func (n *Node) LeaderID() string { return n.leadership.leaderID() }

// Leading reports whether this node can act as the leader. One whose disk hangs cannot, although LeaderID may still name it.
func (n *Node) Leading() bool { return n.leadership.leading() != nil }

func (l *leadership) leaderID() string {
	return peer.NameOf(l.known().id)
}
