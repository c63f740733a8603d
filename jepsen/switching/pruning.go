package main

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
	"github.com/cpnode/cpnode/worker"
)

// pruneInterval is short, so that a short run shows many cycles.
const pruneInterval = 250 * time.Millisecond

// openPruner makes this broker's control plane node, while it is the leader, prune the batches that partition leaders
// report as stored remotely.
func (b *broker) openPruner() {
	config := pruner.DefaultConfig()
	config.ConsolidationInterval, config.ReportInterval = pruneInterval, pruneInterval
	deps := worker.Deps{Logger: b.logger}
	remote, starts := pruner.NewRemoteOffsets(config.MaxPartitions), pruner.NewCrossTierReporter(b.plane, config, deps)
	b.node.WhileLeading(pruner.NewConsolidationPruner(b.plane, remote, nil, config, deps).Run)
	b.node.WhileLeading(starts.Run)
	b.plane.SetWorkers(api.Workers{
		ReportRemoteOffsets: func(offsets []ops.PruneLog) bool { return remote.Report(offsets) == nil },
		ReportLogStarts: func(all []ops.AdvanceLogStart) (complete bool) {
			complete = true
			for _, s := range all {
				complete = starts.AdvanceRemoteLogStart(ops.LogRef{TopicID: s.TopicID, Partition: s.Partition}, s.RemoteLogStartOffset) &&
					complete
			}
			return complete
		},
	})
}

// report sends the remote offsets of a partition that this broker leads. The control plane's leader keeps them only in
// memory, so they are sent periodically.
func (b *broker) report(ctx context.Context, ref ops.LogRef, logStart int64) error {
	r := &api.ReportRemoteOffsetsRequest{
		Offsets: []ops.PruneLog{{TopicID: ref.TopicID, Partition: ref.Partition, HighestRemoteOffset: b.view.HighestOffset(ref)}},
	}
	if logStart >= 0 {
		r.LogStarts = []ops.AdvanceLogStart{{TopicID: ref.TopicID, Partition: ref.Partition, RemoteLogStartOffset: logStart}}
	}
	_, err := b.plane.ReportRemoteOffsets(ctx, r)
	return err
}
