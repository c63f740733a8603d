package sessions

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// The inline budget limits the record bytes per second that all brokers together send through the Raft log. A broker's share
// is computed from the latest heartbeats alone. Nothing is logged, and a new leader has all it needs after one round of
// heartbeats. Until each broker's next heartbeat, the shares may add up to more than the budget.

// demandTTL is how long a reported demand counts. It spans a few heartbeats of a broker with a demand, so a crashed broker
// soon loses its share.
const demandTTL = 2 * time.Second

// inlineShare returns the bytes per second that the sender of r may send inline, by max-min fairness: every other broker
// gets either its whole demand or an equal share. It returns 0, which means no limit, if there is no budget or the broker
// has no demand.
func (s *Sessions) inlineShare(r *ops.BrokerHeartbeatRequest) int64 {
	left := s.config.InlineBudgetBytes
	if r.InlineDemand == 0 || left == 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var demands []int64
	for id, other := range s.brokers {
		if id != r.BrokerID && other.inlineDemand > 0 && s.config.Clock.Since(other.lastHeartbeat) < demandTTL {
			demands = append(demands, other.inlineDemand)
		}
	}
	slices.Sort(demands)
	sharers := int64(len(demands) + 1)
	for _, demand := range demands {
		if demand < left/sharers {
			// This broker needs less than an equal share, so the others divide what it leaves.
			left -= demand
			sharers--
		}
	}
	return max(left/sharers, 1) // 0 would mean no limit
}
