package pruner

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// LogPruner is the part of the control plane that the ConsolidationPruner uses.
type LogPruner interface {
	PruneDisklessLogs(context.Context, *ops.PruneDisklessLogsRequest, ...api.Option) (*ops.PruneDisklessLogsResponse, error)
}

var (
	_ LogPruner = (*api.Embedded)(nil)
	_ LogPruner = (*api.Client)(nil)
)

// Consolidation tells the pruner which offsets have been copied (consolidated) to tiered storage. A broker that embeds
// the control plane can implement it from its own knowledge; [RemoteOffsets] implements it from brokers' reports.
type Consolidation interface {
	// ConsolidationActiveFor reports whether a partition's batches may be removed once tiered storage holds them.
	ConsolidationActiveFor(ops.LogRef) bool
	// HighestRemoteOffsets returns the last offset in tiered storage of each partition that has records there. The
	// caller may modify the slice.
	HighestRemoteOffsets(context.Context) ([]ops.PruneLog, error)
	// Gone is called when the control plane does not have the partition, because it was deleted or is not yet created.
	Gone(ops.LogRef)
	// Refused is called when a partition's offset is beyond the end of the log. A source that caches reported offsets must drop
	// the offset, which would otherwise hide every later, correct report.
	Refused(ops.LogRef)
}

// ConsolidationPruner removes batches from diskless logs once tiered storage holds their records. Each request removes
// at most ConsolidationMaxBatches from a partition, so that a large backlog cannot stall commits.
type ConsolidationPruner struct {
	worker        *worker.Worker
	plane         LogPruner
	source        Consolidation
	switchPending func(ops.LogRef) bool
	config        Config

	partitions, blocked, remain prometheus.Gauge
	saturated, refused          prometheus.Counter
	batches, bytes              prometheus.Counter
}

// PruneTotals counts the work of one run of the ConsolidationPruner.
type PruneTotals struct {
	Partitions     int64 `json:"partitions"` // partitions examined
	BatchesDeleted int64 `json:"batches_deleted"`
	BytesDeleted   int64 `json:"bytes_deleted"`
	MoreRemain     bool  `json:"more_remain"` // the run used up its interval and left work
	Blocked        int64 `json:"blocked"`     // partitions that wait for an operator
	Refused        int64 `json:"refused"`     // partitions whose reported offset is beyond the end of the log
}

// NewConsolidationPruner returns a pruner that prunes up to the offsets from source. It skips partitions for which
// switchPending, which may be nil, returns true. config must be valid.
func NewConsolidationPruner(
	plane LogPruner, source Consolidation, switchPending func(ops.LogRef) bool, config Config, deps worker.Deps,
) *ConsolidationPruner {
	if switchPending == nil {
		switchPending = func(ops.LogRef) bool { return false }
	}
	m := worker.Metrics{Prefix: "consolidation_pruner", Registerer: deps.Registerer}
	return &ConsolidationPruner{
		worker: worker.New("consolidation-pruner", m, deps),
		plane:  plane, source: source, switchPending: switchPending, config: config,
		partitions: m.Gauge("partitions", "Partitions examined by the last run; 0 if this node is not the leader."),
		blocked: m.Gauge("blocked_partitions", "Partitions that the last run skipped because remote storage may list "+
			"records that do not belong to them: see override-switch, remote_cleaned."),
		refused:   m.Counter("refused_partitions_total", "Partitions whose reported tiered storage offset is beyond the end of the log."),
		remain:    m.Gauge("work_remains", "1 if the last run left batches that are already in tiered storage."),
		saturated: m.Counter("saturated_cycles_total", "Runs that used their whole interval and left work pending."),
		batches:   m.Counter("deleted_batches_total", "Batches removed by successful runs."),
		bytes:     m.Counter("deleted_bytes_total", "Size of batches removed by successful runs."),
	}
}

// Run prunes every ConsolidationInterval until ctx ends, and sooner after a run that left work.
func (p *ConsolidationPruner) Run(ctx context.Context) {
	defer p.partitions.Set(0)
	defer p.blocked.Set(0)
	defer p.remain.Set(0)
	p.worker.Repeat(ctx, func() (time.Duration, error) {
		totals, err := p.RunOnce(ctx)
		if totals.MoreRemain {
			return max(p.config.ConsolidationInterval/10, time.Second), err
		}
		return p.config.ConsolidationInterval, err
	})
}

// RunOnce prunes every partition once, and then repeats with the partitions that have more to prune, until none has or
// ConsolidationInterval has passed. After an error the totals count the work done so far, but the metrics do not.
func (p *ConsolidationPruner) RunOnce(ctx context.Context) (PruneTotals, error) {
	var totals PruneTotals
	err := p.worker.Once(ctx, func(ctx context.Context) error { return p.prune(ctx, &totals) })
	if err == nil {
		p.reportRun(&totals)
	}
	return totals, err
}

// prune runs the rounds of one run. Each round gives every partition at most one cap's worth of work, so a partition
// with a large backlog does not delay the others. The time is checked only between rounds, so that every partition is
// served at least once.
func (p *ConsolidationPruner) prune(ctx context.Context, totals *PruneTotals) error {
	logs, err := p.source.HighestRemoteOffsets(ctx)
	if err != nil {
		return err
	}
	logs = slices.DeleteFunc(logs, p.shouldSkip)
	totals.Partitions = int64(len(logs))
	for began := p.worker.Clock.Now(); len(logs) > 0; {
		if logs, err = p.pruneRound(ctx, logs, totals); err != nil {
			return err
		}
		if p.worker.Clock.Since(began) >= p.config.ConsolidationInterval {
			break
		}
	}
	totals.MoreRemain = len(logs) > 0
	return nil
}

// shouldSkip reports whether a partition must not be pruned, because its switch to diskless is pending or it is not
// being consolidated.
func (p *ConsolidationPruner) shouldSkip(l ops.PruneLog) bool {
	ref := ops.LogRef{TopicID: l.TopicID, Partition: l.Partition}
	return p.switchPending(ref) || !p.source.ConsolidationActiveFor(ref)
}

// pruneRound prunes each of logs once, and returns those that have more to prune.
func (p *ConsolidationPruner) pruneRound(ctx context.Context, logs []ops.PruneLog, totals *PruneTotals) (left []ops.PruneLog, err error) {
	err = sendInChunks(ctx, logs, p.config.PartitionsPerRequest, func(logs []ops.PruneLog) error {
		request := &ops.PruneDisklessLogsRequest{Requests: logs, MaxBatches: p.config.ConsolidationMaxBatches}
		response, err := p.plane.PruneDisklessLogs(ctx, request)
		if err != nil {
			return err
		}
		for i, a := range response.Responses {
			ref := ops.LogRef{TopicID: a.TopicID, Partition: a.Partition}
			switch a.Error {
			case ops.None:
			case ops.OffsetOutOfRange:
				totals.Refused++
				p.source.Refused(ref)
				continue
			default:
				p.source.Gone(ref)
				continue
			}
			if a.Blocked {
				totals.Blocked++
			}
			totals.BatchesDeleted += a.BatchesDeleted
			totals.BytesDeleted += a.BytesDeleted
			if a.MoreRemain {
				left = append(left, logs[i])
			}
		}
		return nil
	})
	return left, err
}

// reportRun updates the metrics and logs the outcome of a successful run.
func (p *ConsolidationPruner) reportRun(t *PruneTotals) {
	p.partitions.Set(float64(t.Partitions))
	p.blocked.Set(float64(t.Blocked))
	p.refused.Add(float64(t.Refused))
	p.remain.Set(boolToFloat(t.MoreRemain))
	p.saturated.Add(boolToFloat(t.MoreRemain))
	p.batches.Add(float64(t.BatchesDeleted))
	p.bytes.Add(float64(t.BytesDeleted))
	if t.Refused > 0 {
		p.worker.Logger.Warn("reported tiered storage offsets are beyond the log end; not pruning these partitions",
			"partitions", t.Refused)
	}
	if t.BatchesDeleted > 0 {
		p.worker.Logger.Info("pruned batches that are in tiered storage",
			"partitions", t.Partitions, "batches", t.BatchesDeleted, "bytes", t.BytesDeleted, "more_remain", t.MoreRemain)
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
