package purger

import (
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/worker"
)

const (
	// After a saturated cycle (one that reached its cap and left work), the next cycle starts after the interval
	// divided by saturatedDivisor, but not sooner than minSaturatedDelay.
	saturatedDivisor  = 10
	minSaturatedDelay = time.Second
)

// nextCycleDelay returns how long to wait after a successful cycle. A saturated cycle shortens the wait, so that a
// large backlog drains quickly while each cycle stays bounded.
func nextCycleDelay(interval time.Duration, saturated bool) time.Duration {
	if saturated {
		return min(interval, max(interval/saturatedDivisor, minSaturatedDelay))
	}
	return interval
}

// backlog exports, as metrics, the work that the last cycle left for the next one.
type backlog struct {
	saturated prometheus.Counter
	remains   prometheus.Gauge
	oldestMs  atomic.Int64 // Unix ms since which the oldest pending work has waited, or noTime
}

// noTime is the value of a timestamp of pending work when no work is known to be pending.
const noTime = -1

// newBacklog registers the metrics of the work that a worker has left pending, and returns an empty backlog.
func newBacklog(m worker.Metrics, clock clockwork.Clock) *backlog {
	b := &backlog{
		saturated: m.Counter("saturated_cycles_total", "Cycles that reached their limit and left work pending."),
		remains:   m.Gauge("work_remains", "1 while the last cycle left work for the next one, else 0."),
	}
	m.GaugeFunc("oldest_waiting_age_seconds",
		"Time since the oldest work left by the last cycle was marked for deletion; 0 if there is none.",
		func() float64 { return b.ageSeconds(clock.Now()) })
	b.reset()
	return b
}

// set records whether a cycle left work, and since when the oldest of that work has waited (noTime if unknown).
func (b *backlog) set(pending bool, sinceMs int64) {
	value := 0.0
	if pending {
		value = 1
	}
	b.remains.Set(value)
	b.oldestMs.Store(sinceMs)
}

// reset clears the gauges when this node stops leading, because the new leader reports the backlog from then on.
func (b *backlog) reset() { b.set(false, noTime) }

// ageSeconds returns how long the oldest pending work has waited, or 0 if there is none.
func (b *backlog) ageSeconds(now time.Time) float64 {
	since := b.oldestMs.Load()
	if since == noTime {
		return 0
	}
	return max(0, float64(now.UnixMilli()-since)/1000)
}
