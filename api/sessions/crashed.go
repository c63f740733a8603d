package sessions

import (
	"context"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// FenceCrashed fences a broker whose process another broker has seen end, and reports the broker like one whose session has timed out.
// The errors are those of Node.Propose.
func (s *Sessions) FenceCrashed(ctx context.Context, r *ops.FenceBrokerRequest) (raftnode.Result, error) {
	lost, err := s.describeLost(ctx, r.BrokerID)
	if err != nil {
		return raftnode.Result{}, err
	}
	result, err := s.node.Propose(ctx, r)
	// Several brokers report each crash. The first report retires the epoch, so only that report succeeds.
	if err != nil || result.Answer.(*ops.FenceBrokerResponse).Error != ops.None {
		return result, err
	}
	s.config.Logger.Info("fenced a broker whose process has ended", "broker", r.BrokerID, "epoch", r.BrokerEpoch)
	s.metrics.crashed.Inc()
	if lost != nil {
		s.recordLost(*lost)
	}
	return result, nil
}
