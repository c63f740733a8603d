package kafka

import (
	"context"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
)

// maxV3Cost is how much an upsert table of Iceberg v3 may cost, relative to v2.
const maxV3Cost = 1.1

// tablesVersions runs the load of tablesUpserts on two clusters, whose tables differ only in their format versions.
func tablesVersions(ctx context.Context, r *run) error {
	return onUpsertTable(ctx, r, topicconfig.IcebergV2, func(ctx context.Context, v2 *upsertLoad) error {
		return onUpsertTable(ctx, r, topicconfig.IcebergV3, func(ctx context.Context, v3 *upsertLoad) error {
			return compareVersions(ctx, r, v2, v3)
		})
	})
}

func compareVersions(ctx context.Context, r *run, v2, v3 *upsertLoad) error {
	if err := commitInTurns(ctx, v2, v3); err != nil {
		return err
	}
	scans, err := medianScans(ctx, scanTarget{v2, &v2.mostDeletes}, scanTarget{v3, &v3.mostDeletes})
	if err != nil {
		return err
	}
	for i, u := range []*upsertLoad{v2, v3} {
		name := "v" + u.formatVersion + ": "
		r.note(name+"CPU of a commit, with maintenance and the brokers' other work", u.meanCPU().Seconds(), " s")
		r.note(name+"bytes written for a changed byte", u.writeAmplification(), "")
		r.note(name+"a full scan in DuckDB of "+u.mostDeletes.String(), scans[i].elapsed.Seconds(), " s")
		r.note(name+"CPU of that scan, with the start of DuckDB", scans[i].cpu.Seconds(), " s")
	}
	r.atMost("CPU of a commit, v3 against v2", ratio(v3.meanCPU(), v2.meanCPU()), maxV3Cost, " times")
	r.atMost("time of a scan, v3 against v2", ratio(scans[1].elapsed, scans[0].elapsed), maxV3Cost, " times")
	r.atMost("CPU of a scan, v3 against v2", ratio(scans[1].cpu, scans[0].cpu), maxV3Cost, " times")
	return nil
}
