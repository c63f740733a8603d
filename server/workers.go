package server

import (
	"context"
	"slices"
	"time"

	"github.com/jonboulle/clockwork"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/internal/base/lograte"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server/internal/storehealth"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// The workers, as Config.DisabledWorkers and `cpnode worker run` name them.
const (
	topicPurger         = "topic-purger"
	consolidationPruner = "consolidation-pruner"
	retentionEnforcer   = "retention-enforcer"
	producerExpirer     = "producer-expirer"
	offsetExpirer       = "offset-expirer"
	transactionAborter  = "transaction-aborter"
	transactionExpirer  = "transaction-expirer"
	fenceExpirer        = "fence-expirer"
	replayExpirer       = "replay-expirer"
	crossTierReporter   = "cross-tier-reporter"
	fileCleaner         = "file-cleaner"
	orphanScanner       = "orphan-scanner"
	gatherer            = "gatherer"
	merger              = "merger"
	compactor           = "compactor"
	archiver            = "archiver"
	tableSweeper        = "table-sweeper"
	gluePublisher       = "glue-publisher"
	scrubber            = "scrubber"
	repairer            = "repairer"
)

var workerNames = []string{
	topicPurger, consolidationPruner, retentionEnforcer, producerExpirer, offsetExpirer, fenceExpirer, replayExpirer,
	crossTierReporter, fileCleaner, orphanScanner, gatherer, merger, compactor, archiver, transactionAborter, transactionExpirer,
	tableSweeper, scrubber, repairer,
}

const noObjectStore = "has no object store; set object.store.type on all nodes and restart them"

func (c *Config) runs(worker string) bool { return !slices.Contains(c.DisabledWorkers, worker) }

// workerSet collects a server's workers while they are started.
type workerSet struct {
	*Server
	deps    worker.Deps
	hooks   api.Workers
	cleanup *cleanup
}

// startWorkers starts the background workers, and makes them available to the API. All but the merger and the compactor
// run only while the node is the leader.
func (s *Server) startWorkers() error {
	c := &s.config
	c.FileCleaner, c.Pruner = c.FileCleaner.Within(c.Node.Settings.Limits), c.Pruner.Within(c.Node.Settings.Limits)
	w := &workerSet{
		Server: s, cleanup: &cleanup{Embedded: s.plane, server: s, lines: lograte.Lines{For: time.Hour}},
		deps: worker.Deps{
			Clock: nodeClock{clockwork.NewRealClock(), c.Node.Now}, KnowsAge: s.node.KnowsAge, Logger: s.logger, Registerer: s.registry,
		},
		hooks: api.Workers{RunOnce: map[string]func(context.Context) ([]api.WorkerTotal, error){}},
	}
	s.highWater = s.newHighWater() // before the first worker starts, because several workers read the field
	if err := w.startGluePublisher(); err != nil {
		return err
	}
	w.startStateWorkers()
	w.startTierWorkers()
	w.startHighWater()
	w.startArchiver()
	w.startObjectWorkers()
	w.startMerger()
	w.startCompactor()
	w.startMigrator()
	w.startTableWorkers()
	w.startRepairer()
	w.reportSuspects(s.plane)
	w.startOffsetsFeed()
	for _, name := range c.DisabledWorkers {
		w.unavailable(name, "is disabled by the program that embeds this node")
	}
	w.hooks.Deletion = s.deletionHooks()
	w.hooks.Tables = s.tableHooks()
	s.plane.SetSchedule(s.cleanupSchedule())
	w.hooks.LookUpObject = storehealth.NewLookUps(s.node).LookUp
	s.plane.SetWorkers(w.hooks)
	return nil
}

func (w *workerSet) startStateWorkers() {
	c := &w.config
	onLeader(w, topicPurger, purger.NewTopicPurger(c.TopicPurger, w.plane, w.viewState, w.deps), purgeTotals)
	onLeader(w, retentionEnforcer, pruner.NewRetentionEnforcer(retentionPlane{w.plane}, c.Pruner, w.deps), retentionTotals)
	onLeader(w, producerExpirer, pruner.NewProducerExpirer(w.plane, c.Pruner, w.deps), expireTotals)
	onLeader(w, offsetExpirer, pruner.NewOffsetExpirer(w.plane, c.Pruner, w.deps), expireTotals)
	aborter := pruner.NewTransactionAborter(w.plane, c.Pruner, w.deps)
	onLeader(w, transactionAborter, aborter, abortTotals)
	if c.runs(transactionAborter) {
		w.background(aborter.Watch)
	}
	onLeader(w, transactionExpirer, pruner.NewTransactionExpirer(w.plane, c.Pruner, w.deps), expireTotals)
	onLeader(w, fenceExpirer, pruner.NewFenceExpirer(w.plane, c.Pruner, w.deps), expireTotals)
	onLeader(w, replayExpirer, pruner.NewReplayExpirer(w.plane, c.Pruner, w.deps), expireTotals)
}

// startTierWorkers starts the workers that act on what brokers report about tiered storage.
func (w *workerSet) startTierWorkers() {
	c := &w.config
	remote, reporter := pruner.NewRemoteOffsets(c.Pruner.MaxPartitions), pruner.NewCrossTierReporter(w.plane, c.Pruner, w.deps)
	onLeader(w, consolidationPruner, pruner.NewConsolidationPruner(w.plane, remote, nil, c.Pruner, w.deps), pruneTotals)
	onLeader(w, crossTierReporter, reporter, reportTotals)
	w.hooks.ReportRemoteOffsets = func(offsets []ops.PruneLog) bool { return remote.Report(offsets) == nil }
	w.hooks.ReportLogStarts = func(starts []ops.AdvanceLogStart) bool {
		complete := true
		for _, s := range starts {
			accepted := reporter.AdvanceRemoteLogStart(ops.LogRef{TopicID: s.TopicID, Partition: s.Partition}, s.RemoteLogStartOffset)
			complete = complete && accepted
		}
		return complete
	}
}

func (w *workerSet) startObjectWorkers() {
	if w.objects == nil {
		w.logger.Info("objects are not deleted: object.store.type is none")
		for _, name := range []string{fileCleaner, orphanScanner, gatherer} {
			w.unavailable(name, noObjectStore)
		}
		return
	}
	c := &w.config
	w.node.WhileLeading(w.stepDownOnMismatch)
	// w.cleanup and w.unlessCopied wrap the control plane and the object store in safeguards: see the comment of package purger.
	onLeader(w, fileCleaner, purger.NewFileCleaner(c.FileCleaner, w.cleanup, w.unlessCopied(), w.deps), cleanTotals)
	onLeader(w, orphanScanner, w.newOrphanScanner(), scanTotals)
	onLeader(w, gatherer, merge.NewGatherer(c.Gather, w.plane, w.viewState, w.guarded, w.objectPrefix, w.deps), gatherTotals)
}

// startMerger runs this broker's share of the merging, on followers too. A node without a Kafka listener merges on
// request only.
func (w *workerSet) startMerger() {
	c := &w.config
	if w.objects == nil || !c.runs(merger) {
		w.unavailable(merger, noObjectStore)
		return
	}
	m := merge.NewShared(c.Merge, w.plane, c.Node.NodeID, w.guarded, w.objectPrefix, w.brokerDeps())
	onRequest(w, merger, m, mergeTotals)
	if c.ServesKafka() {
		w.hooks.MergeLag = m.Lag
		w.onceReady(m.Run)
	}
}

// startCompactor runs this broker's share of the compaction, on followers too. A node without a Kafka listener compacts
// on request only.
func (w *workerSet) startCompactor() {
	switch c := &w.config; {
	case w.objects == nil || !c.runs(compactor):
		w.unavailable(compactor, noObjectStore)
	case !c.Node.Settings.Compaction:
		w.unavailable(compactor, "is off; set compaction.enable on all nodes and restart them")
	default:
		m := w.newCompactor(w.plane, c.Node.Settings.Limits, w.objectPrefix, w.brokerDeps())
		onRequest(w, compactor, m, compactTotals)
		if c.ServesKafka() {
			w.onceReady(m.Run)
		}
	}
}

// brokerDeps are for the workers of brokers. Where they do not run, their metrics would look like those of stalled ones.
func (w *workerSet) brokerDeps() worker.Deps {
	deps := w.deps
	if !w.config.ServesKafka() {
		deps.Registerer = nil
	}
	return deps
}

func (h *host) newCompactor(plane merge.CompactPlane, limits ops.Limits, prefix func() string, deps worker.Deps) *merge.Compactor {
	c := h.config.Compact
	c.MaxItems, c.MaxMessageBytes = limits.Batches, h.config.Kafka.MaxMessageBytes
	return merge.NewCompactor(c, plane, h.guarded, prefix, deps)
}

// runner is a worker whose cycle returns a T.
type runner[T any] interface {
	Run(context.Context)
	RunOnce(context.Context) (T, error)
}

func onLeader[T any](w *workerSet, name string, r runner[T], totals func(T) []api.WorkerTotal) {
	if w.config.runs(name) {
		w.leadUntilClose(r.Run)
		onRequest(w, name, r, totals)
	}
}

// leadUntilClose runs work while the node is the leader, and cancels the work as soon as Close begins. Leadership itself ends last in
// Close, so a worker that uses the archiver would otherwise delay the upload of the node's last changes.
func (s *Server) leadUntilClose(work func(context.Context)) {
	s.node.WhileLeading(func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.running, cancel)()
		work(ctx)
	})
}

// onRequest lets `cpnode worker run` run one cycle.
func onRequest[T any](w *workerSet, name string, r runner[T], totals func(T) []api.WorkerTotal) {
	w.hooks.RunOnce[name] = func(ctx context.Context) ([]api.WorkerTotal, error) {
		result, err := r.RunOnce(ctx)
		return totals(result), err
	}
}

// unavailable makes `cpnode worker run` say why a worker does not run.
func (w *workerSet) unavailable(name, reason string) {
	w.hooks.RunOnce[name] = func(context.Context) ([]api.WorkerTotal, error) {
		return nil, ops.Errorf(ops.InvalidRequest, "worker: %s %s", name, reason)
	}
}

func (s *Server) viewState(ctx context.Context, fn func(*store.ReadTx) error) error {
	_, err := s.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, fn)
	return err
}

func (s *Server) objectPrefix() string { return broker.ObjectPrefix(s.node.Status().ClusterID) }

// cleanupSchedule tells the API when deleted data is due to disappear.
func (s *Server) cleanupSchedule() survey.Schedule {
	c := &s.config
	schedule := survey.Schedule{Purge: survey.Pace{Interval: c.TopicPurger.Interval}}
	if s.objects != nil && c.runs(fileCleaner) {
		schedule.Clean = survey.Pace{Grace: c.FileCleaner.Retention, Interval: c.FileCleaner.Interval}
		if c.archives() {
			schedule.Clean.Grace = max(c.FileCleaner.Retention, c.ArchiveWindow)
		}
	}
	return schedule
}

// nodeClock gives workers the node's time, which stamped the rows whose age they judge.
type nodeClock struct {
	clockwork.Clock
	now func() time.Time
}

func (c nodeClock) Now() time.Time                  { return c.now() }
func (c nodeClock) Since(t time.Time) time.Duration { return c.now().Sub(t) }
func (c nodeClock) Until(t time.Time) time.Duration { return t.Sub(c.now()) }

// expiryOf returns what brokers tell clients of the pruner's workers.
func expiryOf(c *pruner.Config) ops.ExpirySettings {
	return ops.ExpirySettings{
		OffsetsMs:         c.OffsetsRetention.Milliseconds(),
		ProducerIDMs:      c.ProducerExpiration.Milliseconds(),
		TransactionalIDMs: c.TransactionalIDExpiration.Milliseconds(),
		RetentionCheckMs:  c.RetentionInterval.Milliseconds(),
	}
}
