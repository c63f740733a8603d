package sessions

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// A broker's share of the inline budget follows from the latest heartbeats of the others alone. So nothing is logged, and a
// new leader knows all after one round of them. Until a broker's next heartbeat the shares may add up to more than the budget.

// demandLasts is a few heartbeats of a broker with a demand. One that has crashed holds its share no longer.
const demandLasts = 2 * time.Second

// inlineUse is in bytes a second.
type inlineUse struct {
	demand int64
	// unasked is what a broker of an earlier release sends through the log. It takes no share, so the others make room.
	unasked int64
}

func inlineUseOf(r *ops.BrokerHeartbeatRequest) inlineUse {
	use := inlineUse{demand: r.InlineDemand}
	var reported []ops.HeldBackProducer
	if use.demand > 0 || r.HeldBack == "" || json.Unmarshal([]byte(r.HeldBack), &reported) != nil {
		return use
	}
	for _, p := range reported {
		use.unasked += max(p.BytesPerSecond, 0)
	}
	return use
}

// inlineShare is the most that a broker may use while every other one gets its demand or as much. It is 0 for no bound.
func (s *Sessions) inlineShare(r *ops.BrokerHeartbeatRequest) int64 {
	left := s.config.InlineBudgetBytes
	if r.InlineDemand == 0 || left == 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var demands []int64
	for id, other := range s.brokers {
		left -= min(other.inline.unasked, left)
		if id != r.BrokerID && other.inline.demand > 0 && s.config.Clock.Since(other.heard) < demandLasts {
			demands = append(demands, other.inline.demand)
		}
	}
	slices.Sort(demands)
	sharers := int64(len(demands) + 1)
	for _, demand := range demands {
		if demand < left/sharers {
			left, sharers = left-demand, sharers-1
		}
	}
	return max(left/sharers, 1)
}
