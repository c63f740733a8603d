package tables

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

const gaugeInterval = 15 * time.Second

// Gauges are the leader's metrics of all tables. They come from the state, so they also show a table that no broker converts.
type Gauges struct {
	plane         Plane
	defaultMaxLag time.Duration
	now           func() time.Time

	count, bytes, damaged, split, overdue, passed prometheus.Gauge
}

// NewGauges registers the gauges, which are 0 until they are run.
func NewGauges(plane Plane, defaultMaxLag time.Duration, deps worker.Deps) *Gauges {
	m := worker.Metrics{Prefix: "tables", Registerer: deps.Registerer}
	return &Gauges{
		plane: plane, defaultMaxLag: defaultMaxLag, now: deps.Clock.Now,
		count:   m.Gauge("live", "Iceberg tables that are not dropped. The gauges of tables are 0 except on the leader."),
		bytes:   m.Gauge("bytes", "Bytes of the data files in their current snapshots."),
		damaged: m.Gauge("damaged", "Tables that have a lost or damaged file."),
		split:   m.Gauge("split", "Tables with a field whose values lie in several columns."),
		overdue: m.Gauge("overdue_seconds", "The longest that a record has waited for its table beyond table.max.lag.ms."),
		passed:  m.Gauge("passed_offsets", "Offsets that were deleted or compacted before their table had them."),
	}
}

type tableSums struct {
	count, bytes, damaged, split, passed int64
	overdue                              time.Duration
}

// Run updates the gauges until ctx ends.
func (g *Gauges) Run(ctx context.Context) {
	defer g.set(tableSums{})
	for ; ctx.Err() == nil; _ = sleep.For(ctx, gaugeInterval) {
		if sums, err := g.measure(ctx); err == nil { // a node that cannot read its state stops
			g.set(sums)
		}
	}
}

func (g *Gauges) measure(ctx context.Context) (sums tableSums, _ error) {
	listed, err := list(ctx, g.plane)
	if err != nil {
		return sums, err
	}
	for _, info := range listed.Tables {
		if isDropped(&info) {
			continue
		}
		t, err := g.plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: info.TableID}, api.Stale())
		if err != nil {
			return sums, err
		}
		sums.count++
		sums.bytes += t.Totals.Bytes
		if t.Damage != "" {
			sums.damaged++
		}
		if t.Split != "" {
			sums.split++
		}
		if t.State == ops.TableActive {
			sums.overdue = max(sums.overdue, BacklogOf(t).Age(g.now())-maxLagOf(&info, g.defaultMaxLag))
		}
		for _, p := range t.Partitions {
			sums.passed += p.Passed
		}
	}
	return sums, nil
}

func (g *Gauges) set(sums tableSums) {
	g.count.Set(float64(sums.count))
	g.bytes.Set(float64(sums.bytes))
	g.damaged.Set(float64(sums.damaged))
	g.split.Set(float64(sums.split))
	g.overdue.Set(sums.overdue.Seconds())
	g.passed.Set(float64(sums.passed))
}
