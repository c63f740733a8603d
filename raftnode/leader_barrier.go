package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// barrierTimeout bounds the wait for raft to enqueue a barrier, not for the barrier to commit.
const barrierTimeout = 5 * time.Second

// establishLeadership runs each time raft elects this node. It prepares the node for writes and linearizable reads,
// activates it, and then runs the leader's background work until ctx is cancelled by the loss of leadership.
//
// The preparation is retried for as long as raft considers this node the leader. A leader that gave up would keep its
// followers from electing another, and serve nothing.
func (n *Node) establishLeadership(ctx context.Context) {
	defer n.members.polls.reset()
	for ctx.Err() == nil && n.raft.State() == raft.Leader {
		term := n.raft.CurrentTerm()
		// A new leader's log has all committed entries, but its state and its commit index may lag. The barrier commits
		// an entry of this term and waits until all earlier ones are applied. Without it, a read could miss a write that
		// the previous leader acknowledged.
		err := await(ctx, func() error { return n.raft.Barrier(barrierTimeout).Error() })
		if err == nil {
			err = n.clocks.awaitQuorumAgreement(ctx)
		}
		if err == nil {
			err = await(ctx, n.repair.awaitState) // the barrier can complete while a damaged state is still being replaced
		}
		if err == nil {
			err = n.ensureServedLevel(ctx)
		}
		// The barrier only counts for the term in which it ran. If this node lost leadership and regained it meanwhile,
		// another leader may have committed entries in between.
		leadsInSameTerm := n.raft.CurrentTerm() == term && n.raft.State() == raft.Leader
		if err == nil && leadsInSameTerm && ctx.Err() == nil {
			t := &leaderTerm{term: term, ctx: ctx}
			n.clocks.updateStableSince()
			if !n.leadership.activate(t) {
				return
			}
			n.Staleness() // records that the state is current as of now
			n.logger.Info("leader", "term", term)
			n.spawn(func() { n.proposeCheckpoints(ctx) })
			n.spawn(func() { n.finishWalks(ctx) })
			n.spawn(func() { n.replicateEventHistory(ctx) })
			n.spawn(func() { n.maintainClusterClock(ctx) })
			n.spawn(func() { n.replicateTierDoubt(ctx) })
			n.leadership.startTasks(t)
			n.members.reconcile(ctx)
			return
		}
		if err != nil {
			n.logger.Warn("cannot assume leadership yet", "term", term, "error", err)
		}
		sleep.For(ctx, barrierRetry)
	}
}
