package raftnode

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// maintenanceRetry is the pause before the leader retries a write of its own that the cluster cannot accept yet.
const maintenanceRetry = time.Second

// retryMaintenance calls propose until it succeeds, or ctx is done.
func retryMaintenance(ctx context.Context, propose func() error) {
	for propose() != nil {
		if sleep.For(ctx, maintenanceRetry) != nil {
			return
		}
	}
}

// replicateEventHistory writes this leader's Settings.EventHistory into the state, if it differs. All nodes must trim
// the same events, so they use the replicated value and not their own configuration.
func (n *Node) replicateEventHistory(ctx context.Context) {
	want := uint64(n.config.Settings.EventHistory)
	retryMaintenance(ctx, func() error {
		var kept uint64
		err := n.viewAcknowledged(ctx)(func(tx *store.ReadTx) error { kept = tx.EventHistory(); return nil })
		if err == nil && kept != want {
			_, err = n.Propose(ctx, &ops.SetEventHistory{Events: want})
		}
		return err
	})
}

// replicateTierDoubt proposes the note in node.json that a restore or recovery rolled the state back, if there is one.
// The note stays in node.json, and every new leader proposes it again, which changes nothing once the state has it.
func (n *Node) replicateTierDoubt(ctx context.Context) {
	noted := n.identity.Load().Doubt
	if noted == nil {
		return
	}
	retryMaintenance(ctx, func() error {
		_, err := n.Propose(ctx, &ops.DoubtTiers{Doubt: *noted})
		if err != nil && ctx.Err() == nil {
			n.logger.Warn("cannot record the state rollback yet", "error", err)
		}
		return err
	})
}

// walkInterval is how often the leader looks for abandoned walks.
const walkInterval = time.Second

// finishWalks completes abandoned walks while this node is the leader. A walk applies a broker's state change to all of
// its partitions, over several log entries. It is abandoned if the leader changes or the client stops waiting. A client
// may be advancing the same walk concurrently; that is harmless, because each entry processes the next partitions.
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
