package sessions

import (
	"encoding/json"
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

// inlineUse is one broker's claim on the inline budget, in bytes per second.
type inlineUse struct {
	demand int64
	// unbudgeted is what a broker of an earlier release sends through the log. Such a broker does not request a share, so
	// its rate is subtracted from the budget of the others.
	unbudgeted int64
}

// inlineUseOf extracts a broker's claim from its heartbeat. If the broker states no demand, the rates of the held-back
// producers that it reports count as unbudgeted use.
func inlineUseOf(r *ops.BrokerHeartbeatRequest) inlineUse {
	use := inlineUse{demand: r.InlineDemand}
	var reported []ops.HeldBackProducer
	if use.demand > 0 || r.HeldBack == "" || json.Unmarshal([]byte(r.HeldBack), &reported) != nil {
		return use
	}
	for _, p := range reported {
		use.unbudgeted += max(p.BytesPerSecond, 0)
	}
	return use
}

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
		left -= min(other.inline.unbudgeted, left)
		if id != r.BrokerID && other.inline.demand > 0 && s.config.Clock.Since(other.lastHeartbeat) < demandTTL {
			demands = append(demands, other.inline.demand)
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
