package raftnode

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// confirmFunc returns nil once it is certain that this node was the leader in l's term at some moment after the call
// began.
type confirmFunc func(ctx context.Context, n *Node, l *leaderTerm) error

// confirmer implements Raft's ReadIndex protocol for linearizable reads. In each round, the leader notes its commit
// index, and then confirms with a quorum that it is still the leader. A read may proceed once the state has reached that
// index. No lease is involved, so correctness does not depend on clocks.
//
// One round runs at a time, and serves all reads that were waiting when it began.
type confirmer struct {
	node    *Node
	confirm confirmFunc

	// mu guards next. No other lock is taken under it.
	mu   sync.Mutex
	next *readIndexRound // the round that new reads join; nil if none is waiting
	wake chan struct{}   // signalled when next is created

	// askersMu guards askers. It is never held together with mu.
	askersMu sync.Mutex
	askers   map[raft.ServerID]*peer.Asker
}

// readIndexRound is one round of the ReadIndex protocol.
type readIndexRound struct {
	done       chan struct{} // closed once the other fields are set
	leaderTerm *leaderTerm   // the term that was confirmed
	commit     uint64        // the read index: the commit index when the round began
	err        error
}

// newConfirmer returns a confirmer that uses confirm, or confirmWithQuorum if that is nil. The caller must start run.
func newConfirmer(n *Node, confirm confirmFunc) *confirmer {
	if confirm == nil {
		confirm = confirmWithQuorum
	}
	return &confirmer{node: n, confirm: confirm, wake: make(chan struct{}, 1), askers: map[raft.ServerID]*peer.Asker{}}
}

// ConfirmLeadership returns nil once a quorum has confirmed that this node was the leader at some moment after the call began. Unlike a
// linearizable read, it does not wait for the state.
func (n *Node) ConfirmLeadership(ctx context.Context) error {
	_, err := n.confirmer.awaitRound(ctx)
	return err
}

// awaitRound waits for a round that begins after this call, and returns it. The round is only valid if the error is nil.
func (c *confirmer) awaitRound(ctx context.Context) (*readIndexRound, error) {
	r := c.join()
	select {
	case <-r.done:
		return r, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.node.ctx.Done():
		return nil, errShuttingDown
	}
}

// join returns the round that has not begun yet, creating it if necessary.
func (c *confirmer) join() *readIndexRound {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Invariant: a read never joins a round in progress. That round's commit index and responses may predate the read,
	// and thus miss a write that was acknowledged before the read began.
	if c.next == nil {
		c.next = &readIndexRound{done: make(chan struct{})}
		wake.One(c.wake)
	}
	return c.next
}

// takeNext removes the waiting round and returns it. Reads that arrive later join a new one.
func (c *confirmer) takeNext() *readIndexRound {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.next
	c.next = nil
	return r
}

// run executes rounds, one at a time, until ctx is done.
func (c *confirmer) run(ctx context.Context) {
	for wake.Wait(ctx, c.wake) == nil {
		c.runRound(c.takeNext())
	}
}

// runRound executes one round, and releases the reads that wait for it.
func (c *confirmer) runRound(r *readIndexRound) {
	defer close(r.done)
	start := time.Now()
	r.leaderTerm = c.node.leadership.activeTerm()
	if r.leaderTerm == nil {
		r.err = ErrNotLeader
		return
	}
	// The commit index covers every write acknowledged so far, provided that this node is still the leader: an active
	// leader has committed its barrier, so the index includes all earlier terms. The confirmation that follows
	// establishes that no other leader existed at this point.
	r.commit = c.node.raft.CommitIndex()
	ctx, cancel := context.WithTimeout(r.leaderTerm.ctx, c.node.config.ReadTimeout)
	defer cancel()
	r.err = c.confirm(ctx, c.node, r.leaderTerm)
	c.node.metrics.observeConfirmation(time.Since(start), r.err)
}

// confirmWithQuorum is the confirmFunc used outside of tests. It asks the other voters for their terms until a quorum,
// counting this node, is known to be in no later term than l. A voter enters a later term before it votes for another
// leader, and any two quorums overlap. So no other leader had been elected when the requests were sent.
//
// raft's VerifyLeader is not sufficient. It counts responses to heartbeats that were sent before the read began, so a
// leader that was paused can serve an outdated state. TestReadsAfterPauses compares the two.
func confirmWithQuorum(ctx context.Context, n *Node, l *leaderTerm) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all := voters(n.servers())
	// The channel has room for every response, so that late ones do not block their askers.
	terms := make(chan uint64, len(all))
	for _, s := range all {
		if s.ID != n.id() {
			n.confirmer.asker(s.ID).Ask(ctx, func(term uint64) { terms <- term })
		}
	}
	for missing := len(all) / 2; missing > 0; missing-- {
		select {
		case term := <-terms:
			if term > l.term {
				return ErrNotLeader
			}
		case <-ctx.Done():
			return fmt.Errorf("%w: a quorum did not confirm leadership", ErrNotLeader)
		}
	}
	return nil
}

// asker returns the Asker for a voter. The first call creates it and starts its goroutine, which runs until the node
// stops.
func (c *confirmer) asker(id raft.ServerID) *peer.Asker {
	c.askersMu.Lock()
	defer c.askersMu.Unlock()
	a := c.askers[id]
	if a == nil {
		a = peer.NewAsker(func(ctx context.Context) (net.Conn, error) { return c.node.members.dialKind(peer.KindTerm)(ctx, id) })
		c.askers[id] = a
		c.node.spawn(func() { a.Run(c.node.ctx) })
	}
	return a
}
