package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/jonboulle/clockwork"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// nodeClock reads the time as the node does: its clock stamped what workers find too old.
type nodeClock struct {
	clockwork.Clock
	now func() time.Time
}

func (c nodeClock) Now() time.Time                  { return c.now() }
func (c nodeClock) Since(t time.Time) time.Duration { return c.now().Sub(t) }
func (c nodeClock) Until(t time.Time) time.Duration { return t.Sub(c.now()) }

// workers are the background workers of a node.
type workers struct {
	node *raftnode.Node
	once map[string]func(context.Context) ([]api.WorkerTotal, error)
}

// startWorkers makes the background workers of a node, which run while it leads, and
// lets plane answer for them. files are those whose objects lie in its store. stop ends the merger, which
// runs on every broker.
func (s *service) startWorkers(plane *api.Embedded, files purger.FileForgetter) (stop func()) {
	c, node, objects, logger := s.config, s.node, s.objects, s.logger
	deps := worker.Deps{Clock: nodeClock{clockwork.NewRealClock(), c.Node.Now}, KnowsAge: node.KnowsAge, Logger: logger, Registerer: s.registry}
	limits := c.Node.Settings.Limits
	c.FileCleaner, c.Pruner = c.FileCleaner.Within(limits), c.Pruner.Within(limits)
	state := func(ctx context.Context, fn func(*store.ReadTx) error) error {
		_, err := node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, fn)
		return err
	}
	remote, reporter := pruner.NewRemoteOffsets(c.Pruner.MaxPartitions), pruner.NewCrossTierReporter(plane, c.Pruner, deps)
	w := workers{node, map[string]func(context.Context) ([]api.WorkerTotal, error){}}
	start(w, "topic-purger", purger.NewTopicPurger(c.TopicPurger, plane, state, deps), purgeTotals)
	start(w, "consolidation-pruner", pruner.NewConsolidationPruner(plane, remote, nil, c.Pruner, deps), pruneTotals)
	start(w, "retention-enforcer", pruner.NewRetentionEnforcer(plane, c.Pruner, deps), retentionTotals)
	start(w, "producer-expirer", pruner.NewProducerExpirer(plane, c.Pruner, deps), expireTotals)
	start(w, "offset-expirer", pruner.NewOffsetExpirer(plane, c.Pruner, deps), expireTotals)
	start(w, "fence-expirer", pruner.NewFenceExpirer(plane, c.Pruner, deps), expireTotals)
	start(w, "replay-expirer", pruner.NewReplayExpirer(plane, c.Pruner, deps), expireTotals)
	start(w, "cross-tier-reporter", reporter, reportTotals)
	prefix := func() string { return broker.ObjectPrefix(node.Status().ClusterID) }
	if objects != nil {
		node.WhileLeading(func(ctx context.Context) { sayUnready(ctx, objects, logger) })
		start(w, "file-cleaner", purger.NewFileCleaner(c.FileCleaner, files, objects, deps), cleanTotals)
		start(w, "orphan-scanner", purger.NewOrphanScanner(c.OrphanScanner, plane, objects, deps), scanTotals)
		start(w, "gatherer", merge.NewGatherer(c.Gather, plane, state, objects, prefix, deps), gatherTotals)
	} else {
		logger.Info("objects are not deleted: object.store.type is none")
		for _, name := range []string{"file-cleaner", "orphan-scanner", "gatherer"} {
			w.once[name] = func(context.Context) ([]api.WorkerTotal, error) {
				return nil, ops.Errorf(ops.InvalidRequest, "worker: %s has no object store; give object.store.type to all nodes, and restart them", name)
			}
		}
	}
	mergeLag, stop := s.startMerger(w, plane, prefix, deps)
	plane.SetSchedule(scheduleOf(c, objects != nil))
	plane.SetWorkers(api.Workers{
		RunOnce:             w.once,
		ReportRemoteOffsets: func(offsets []ops.PruneLog) bool { return remote.Report(offsets) == nil },
		ReportLogStarts:     func(starts []ops.AdvanceLogStart) bool { return reportLogStarts(reporter, starts) },
		MergeLag:            mergeLag,
	})
	return stop
}

// startMerger runs this broker's share of the merging, whether its node leads or not.
func (s *service) startMerger(w workers, plane *api.Embedded, prefix func() string, deps worker.Deps) (lag func() time.Duration, stop func()) {
	if s.objects == nil || !s.config.ServesKafka() {
		w.once["merger"] = func(context.Context) ([]api.WorkerTotal, error) {
			return nil, ops.Errorf(ops.InvalidRequest, "worker: merger is for the records of Kafka's clients; give kafka.listen.addr to all nodes, and restart them")
		}
		return nil, func() {}
	}
	merger := merge.NewShared(s.config.Merger(), plane, s.config.Node.NodeID, s.objects, prefix, deps)
	onRequest(w, "merger", merger, mergeTotals)
	return merger.Lag, inBackground(func(ctx context.Context) {
		for s.node.Ready() != nil { // until then the cluster may have no id for the keys
			if sleep.For(ctx, readyInterval) != nil {
				return
			}
		}
		merger.Run(ctx)
	})
}

// scheduleOf is when the workers clean up; objects are deleted only where there is a store.
func scheduleOf(c config.Config, hasStore bool) survey.Schedule {
	s := survey.Schedule{Purge: survey.Pace{Interval: c.TopicPurger.Interval}}
	if hasStore {
		s.Clean = survey.Pace{Grace: c.FileCleaner.Retention, Interval: c.FileCleaner.Interval}
	}
	return s
}

// sayUnready logs what keeps the store from being opened, before there is an object to
// delete: most likely its configuration.
func sayUnready(ctx context.Context, objects *objectstore.Lazy, logger *slog.Logger) {
	if err := objects.Ready(ctx); err != nil && ctx.Err() == nil {
		logger.Warn("the object store cannot be opened, which is tried again when there are objects to delete", "error", err)
	}
}

// reportLogStarts says whether the reporter had room for all.
func reportLogStarts(reporter *pruner.CrossTierReporter, starts []ops.AdvanceLogStart) bool {
	complete := true
	for _, s := range starts {
		taken := reporter.AdvanceRemoteLogStart(ops.LogRef{TopicID: s.TopicID, Partition: s.Partition}, s.RemoteLogStartOffset)
		complete = complete && taken
	}
	return complete
}

// runner is a worker by the type of its totals.
type runner[T any] interface {
	Run(context.Context)
	RunOnce(context.Context) (T, error)
}

func start[T any](w workers, name string, r runner[T], show func(T) []api.WorkerTotal) {
	w.node.WhileLeading(r.Run)
	onRequest(w, name, r, show)
}

// onRequest lets `worker run` carry out a cycle.
func onRequest[T any](w workers, name string, r runner[T], show func(T) []api.WorkerTotal) {
	w.once[name] = func(ctx context.Context) ([]api.WorkerTotal, error) {
		totals, err := r.RunOnce(ctx)
		return show(totals), err
	}
}

func purgeTotals(t ops.PurgeDeletedLogsResponse) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "batches_deleted", Value: t.BatchesDeleted}, {Name: "logs_purged", Value: t.LogsPurged}, {Name: "files_marked", Value: t.FilesMarked},
		{Name: "more_remain", Value: number(t.MoreRemain)}, {Name: "cap_reached", Value: number(t.CapReached)},
	}
}

func cleanTotals(t purger.CleanTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects_deleted", Value: t.ObjectsDeleted}, {Name: "bytes_deleted", Value: t.BytesDeleted}, {Name: "files_forgotten", Value: t.FilesForgotten},
		{Name: "objects_failed", Value: t.ObjectsFailed}, {Name: "cap_reached", Value: number(t.CapReached)},
	}
}

func scanTotals(t purger.ScanTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects", Value: t.Objects}, {Name: "orphans", Value: t.Orphans}, {Name: "orphan_bytes", Value: t.OrphanBytes}, {Name: "more_remain", Value: number(t.MoreRemain)},
	}
}

func mergeTotals(t merge.Totals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects", Value: t.Objects}, {Name: "bytes", Value: t.Bytes}, {Name: "batches_replaced", Value: t.Replaced}, {Name: "batches", Value: t.Merged},
		{Name: "batches_refused", Value: t.Refused}, {Name: "more_remain", Value: number(t.More)}, {Name: "batches_damaged", Value: t.Damaged},
	}
}

func gatherTotals(t merge.GatherTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "objects", Value: t.Objects}, {Name: "bytes", Value: t.Bytes}, {Name: "batches_replaced", Value: t.Replaced},
		{Name: "batches_refused", Value: t.Refused}, {Name: "files_forgotten", Value: t.Forgotten},
	}
}

func pruneTotals(t pruner.PruneTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "partitions", Value: t.Partitions}, {Name: "batches_deleted", Value: t.BatchesDeleted}, {Name: "bytes_deleted", Value: t.BytesDeleted},
		{Name: "more_remain", Value: number(t.MoreRemain)},
	}
}

func retentionTotals(t pruner.RetentionTotals) []api.WorkerTotal {
	return []api.WorkerTotal{
		{Name: "partitions", Value: t.Partitions}, {Name: "batches_deleted", Value: t.BatchesDeleted}, {Name: "bytes_deleted", Value: t.BytesDeleted},
	}
}

func expireTotals(t pruner.ExpireTotals) []api.WorkerTotal {
	return []api.WorkerTotal{{Name: "removed", Value: t.Removed}}
}

func reportTotals(t pruner.ReportTotals) []api.WorkerTotal {
	return []api.WorkerTotal{{Name: "partitions", Value: t.Partitions}, {Name: "unknown", Value: t.Unknown}}
}

func number(yes bool) int64 {
	if yes {
		return 1
	}
	return 0
}
