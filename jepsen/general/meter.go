package general

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/server/localcluster"
)

// covered are the metrics that show which code a run has reached, each with the value below which the run is vacuous.
var covered = []history.Figure{
	{Metric: "cpnode_kafka_fetch_sessions", Least: 1, Gauge: true},
	{Metric: "cpnode_kafka_object_gets_total", Least: 1},
	{Metric: "cpnode_kafka_object_get_bytes_total", Least: len(kafka.Zones) * cacheBytes}, // more than the caches hold
	{Metric: "cpnode_kafka_object_gets_failed_total"},
	{Metric: "cpnode_kafka_object_gets_hedged_total"},
	{Metric: "cpnode_kafka_cache_hits_total", Least: 1},
	{Metric: "cpnode_merger_objects_total", Least: 1},
	{Metric: "cpnode_merger_batches_replaced_total", Least: 1},
}

const (
	meterEvery = time.Second
	// coversAfter is the shortest run that must reach all of it.
	coversAfter = 30 * time.Second
)

// meter sums the brokers' metrics over their restarts. What a process counts in its last second is missed.
type meter struct {
	end  context.CancelFunc
	over sync.WaitGroup

	mu      sync.Mutex
	figures []history.Figure
}

func startMeter(ctx context.Context, nodes []*localcluster.Node) *meter {
	m := &meter{figures: slices.Clone(covered)}
	ctx, m.end = context.WithCancel(ctx)
	for _, n := range nodes {
		m.over.Go(func() {
			var before map[string]float64
			for sleep.For(ctx, meterEvery) == nil {
				if now, err := n.Metrics(ctx); err == nil && len(now) > 0 { // else it is down
					m.add(before, now)
					before = now
				}
			}
		})
	}
	return m
}

func (m *meter) add(before, now map[string]float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.figures {
		f := &m.figures[i]
		switch was, is := int(before[f.Metric]), int(now[f.Metric]); {
		case f.Gauge:
			f.Value = max(f.Value, is)
		case is < was: // it has restarted
			f.Value += is
		default:
			f.Value += is - was
		}
	}
}

// recordFigures ends the meter.
func (r *running) recordFigures(m *meter) {
	m.end()
	m.over.Wait()
	if r.duration() < coversAfter {
		for i := range m.figures {
			m.figures[i].Least = 0
		}
	}
	now := r.recorder.Now()
	r.recorder.Add(&history.Record{Group: history.GroupCoverage, Op: history.BrokerMetrics,
		Invoke: now, Return: now, Outcome: history.OK, Final: true,
		Request: history.Encode(struct{}{}), Response: history.Encode(m.figures)})
}
