package server

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// converterCheckInterval is several health reports long, so that a broker which restarts is back before its second check.
const converterCheckInterval = 10 * time.Second

const noConverterProblem = "no broker converts tables: start one that has a Kafka listener and the cluster's release, " +
	"and does not set table.conversion.enable=false"

// watchConverters is the leader's task that makes it the problem of each active table if no broker converts any.
func (w *workerSet) watchConverters(ctx context.Context) {
	plane := convertersOnly{w.plane, func(broker string) bool { return w.health.Converts(broker) }}
	hadNone := false
	for sleep.For(ctx, converterCheckInterval) == nil {
		listed, err := plane.ListTables(ctx, &ops.ListTablesRequest{}, api.Stale())
		if err != nil { // a node that cannot read its state stops
			continue
		}
		hasNone := len(listed.Tables) > 0 && len(listed.Brokers) == 0
		for _, t := range listed.Tables {
			isReported := t.Problem == noConverterProblem
			isAffected := hasNone && t.State == ops.TableActive
			report := &ops.ReportTableRequest{TableID: t.TableID}
			switch {
			case isAffected == isReported, isAffected && !hadNone:
				continue
			case isAffected:
				report.Text = noConverterProblem
			}
			_, _ = plane.ReportTable(ctx, report) // the next check repeats it
		}
		if hasNone && !hadNone {
			w.logger.Warn(noConverterProblem)
		}
		hadNone = hasNone
	}
}
