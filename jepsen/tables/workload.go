// Package tables is the workload of Iceberg tables.
//
// Producers write to a topic with a table, in and outside of transactions, while the brokers merge its files and the leader deletes
// those that are replaced. After each fault the table must catch up, have exactly the records that a read_committed consumer gets,
// and have every file of every snapshot. A restored state must find its files before it starts.
package tables

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload and Upserts are this package's rows of the runner's table.
var (
	Workload = runner.Workload{
		Name: "tables", Run: runIn(topicconfig.ModeAppend), Bucket: true, Faults: faults, Shared: nemesis.Names(),
		Quick: []string{"stalled-round", "restore-earlier"},
	}
	Upserts = runner.Workload{
		Name: "upserts", Run: runIn(topicconfig.ModeUpsert), Bucket: true, Faults: faults, Shared: nemesis.Names(),
		Quick: []string{"erase"},
	}
)

var faults = []runner.Fault{
	runner.Own("calm", (*scenario).check),
	runner.Own("stalled-round", (*scenario).stallRound),
	runner.Own("stalled-pass", (*scenario).stallPass),
	runner.Own("stalled-read", (*scenario).stallRead),
	runner.Own("rewrite", duringRewrite((*scenario).check)),
	runner.Own("stalled-rewrite", duringRewrite((*scenario).stallPass)),
	runner.Own("restore-rewritten", duringRewrite((*scenario).restoreOldest)),
	runner.Own("restore", (*scenario).restoreNewest),
	runner.Own("restore-earlier", (*scenario).restoreOldest),
	runner.Own("restore-stale", (*scenario).restoreStale),
	runner.Own("restore-backup", (*scenario).restoreBackup),
	runner.Own("erase", (*scenario).eraseFromBacklog),
	runner.Own("stalled-erasure", duringErasure((*scenario).stallPass)),
	runner.Own("restore-erased", duringErasure((*scenario).restoreOldest)),
}

const (
	// snapshotRetention is far below the window, so that only the rules for restores keep the files of a restorable state.
	snapshotRetention = 1500 * time.Millisecond
	window            = 5 * time.Second
	// sweepTime is how long a replaced file stays at most: a window until the next mark, and another until that is old enough.
	sweepTime = 2*window + 2*time.Second
)

var pace = []string{
	"--archive.interval.ms", "500", "--file.cleaner.retention.period.ms", fmt.Sprint(window.Milliseconds()),
	"--file.cleaner.interval.ms", "700", "--merge.interval.ms", "500", "--merge.min.age.ms", "1500", "--clock.settle.ms", "5000",
	"--produce.commit.interval.ms", "100", "--produce.inline.max.bytes", fmt.Sprint(largeBytes / 2), "--inline.gather.max.age.ms", "1000",
	"--broker.session.timeout.ms", "3000",
}

// scenario is one run.
type scenario struct {
	*runner.Testbed
	values     values
	markers    markers
	clients    *clients
	files      *files
	counts     report.Counts
	violations report.Violations
}

func runIn(mode string) func(context.Context, *runner.Testbed) {
	return func(ctx context.Context, t *runner.Testbed) { run(ctx, t, mode) }
}

func run(ctx context.Context, t *runner.Testbed, mode string) {
	must.Hold(must.Get(cluster.HasFaults(t.Binary())), "the binary was built without the tag %s", cluster.FaultsTag)
	s := &scenario{Testbed: t, counts: report.Counts{}, violations: report.Violations{}, markers: markers{}}
	s.values.isUpsert = mode == topicconfig.ModeUpsert
	t.OpenBucket(ctx, s3sim.Latency{Put: 10 * time.Millisecond})
	t.CreateBrokers(pace)
	ShortenRetention(t.Cluster)
	must.Do(t.Cluster.Start(ctx))
	createTopic(ctx, t.KafkaAddrs(), mode)
	s.files = newFiles(t.Objects, s.describe(ctx))
	s.clients = startClients(ctx, t.KafkaAddrs(), &s.values)
	failure := must.Try(func() {
		s.check(ctx)
		t.InjectAll(ctx, s)
		s.awaitMerge(ctx)
		s.awaitSweep(ctx)
		s.check(ctx)
	})
	s.clients.stop()
	s.counts.Add(s.files.deleted)
	t.Conclude(s.violations, s.violations.Lines(), failure)
	t.Say("%s", s.counts)
	must.Do(s.counts.Require(report.Counts{comparedRows: 100, abortedRecords: 1, deletedData: 1, deletedMetadata: 1}))
	t.CompareNodes(ctx)
}

// ShortenRetention lets the snapshots of a cluster that has not started expire within seconds. It also reaches the nodes that a fault adds.
func ShortenRetention(c *localcluster.Cluster) {
	c.Environ = append(os.Environ(), fmt.Sprint("CPNODE_FAULT_SNAPSHOT_RETENTION_MS=", snapshotRetention.Milliseconds()))
}

// Meet implements runner.Target. Each fault begins while a rewrite or an erasure is due.
func (s *scenario) Meet(ctx context.Context, fault string) {
	during := duringRewrite
	if s.counts[rewrites] > s.counts[erasures] {
		during = duringErasure
	}
	during(func(s *scenario, ctx context.Context) { s.Inject(ctx, fault) })(s, ctx)
}
