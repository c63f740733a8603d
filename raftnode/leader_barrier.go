package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
)

const barrierTimeout = 5 * time.Second // to be queued

// takeOver waits until the state holds all that was committed before and a majority's
// clocks are known to be near this node's, and opens the node for writes and linearizable
// reads. A barrier that fails is tried again as long as raft says that this node leads: a
// leader that never opens would be a dead one. Then it does a leader's work until ctx ends.
func (n *Node) takeOver(ctx context.Context) {
	defer n.members.polls.reset()
	for ctx.Err() == nil && n.raft.State() == raft.Leader {
		term := n.raft.CurrentTerm()
		err := await(ctx, func() error { return n.raft.Barrier(barrierTimeout).Error() })
		if err == nil {
			err = n.clocks.awaitMajority(ctx)
		}
		if err == nil {
			err = await(ctx, n.repair.awaitState) // a barrier does not wait for it
		}
		if err == nil {
			err = n.beginLevel(ctx)
		}
		if err == nil && n.raft.CurrentTerm() == term && n.raft.State() == raft.Leader && ctx.Err() == nil {
			t := &tenure{term: term, ctx: ctx}
			n.clocks.watch()
			if !n.leadership.begin(t) {
				return
			}
			n.Staleness() // none, from here on
			n.logger.Info("leader", "term", term)
			n.run(func() { n.proposeCheckpoints(ctx) })
			n.run(func() { n.finishWalks(ctx) })
			n.run(func() { n.keepHistory(ctx) })
			n.run(func() { n.keepClock(ctx) })
			n.run(func() { n.noteDoubt(ctx) })
			n.leadership.startTasks(t)
			n.members.manage(ctx)
			return
		}
		if err != nil {
			n.logger.Warn("cannot assume leadership yet", "term", term, "error", err)
		}
		sleep.For(ctx, barrierRetry)
	}
}
