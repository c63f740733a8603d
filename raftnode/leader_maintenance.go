package raftnode

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// noteRetry is how long what a leader brings into the state waits for a cluster that does not
// take it now.
const noteRetry = time.Second

// onceUpgraded calls note until it succeeds, from the feature level on that knows what it logs.
func (n *Node) onceUpgraded(ctx context.Context, level uint64, note func() error) {
	for n.fsm.FeatureLevel() < level || note() != nil {
		if sleep.For(ctx, noteRetry) != nil {
			return
		}
	}
}

// keepHistory brings this node's setting of how many events are kept into the state,
// where all nodes go by it, while this node leads.
func (n *Node) keepHistory(ctx context.Context) {
	want := uint64(n.config.Settings.EventHistory)
	n.onceUpgraded(ctx, ops.EventsFeatureLevel, func() error {
		var kept uint64
		err := n.viewAnswered(ctx)(func(tx *store.ReadTx) error { kept = tx.EventHistory(); return nil })
		if err == nil && kept != want {
			_, err = n.Propose(ctx, &ops.SetEventHistory{Events: want})
		}
		return err
	})
}

// noteDoubt brings this node's note that the state was set back into the state, while this
// node leads. The note stays: where the state has it, it says nothing new.
func (n *Node) noteDoubt(ctx context.Context) {
	noted := n.identity.Load().Doubt
	if noted == nil {
		return
	}
	n.onceUpgraded(ctx, ops.TiersLevel, func() error {
		_, err := n.Propose(ctx, &ops.DoubtTiers{Doubt: *noted})
		if err != nil && ctx.Err() == nil {
			n.logger.Warn("cannot record the state rollback yet", "error", err)
		}
		return err
	})
}

// walkInterval is how often a leader looks for walks that nobody goes on with: those of
// an earlier leader, and of clients that stopped waiting.
const walkInterval = time.Second

// finishWalks goes on with changes of brokers that have not reached all of their
// partitions, while this node leads. Beside a client that does the same it does no
// harm: each entry takes the next partitions.
func (n *Node) finishWalks(ctx context.Context) {
	for {
		var unfinished []int32
		err := n.view(func(tx *store.ReadTx) (err error) {
			unfinished, err = ops.UnfinishedWalks(tx)
			return err
		})
		for _, id := range unfinished {
			if _, failed := n.Propose(ctx, &ops.AdvanceBroker{BrokerID: id}); failed != nil {
				err = failed
			}
		}
		if err != nil && ctx.Err() == nil {
			n.logger.Warn("cannot continue the broker state change", "brokers", unfinished, "error", err)
		}
		if sleep.For(ctx, walkInterval) != nil {
			return
		}
	}
}
