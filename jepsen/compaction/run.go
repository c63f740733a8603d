// Package compaction is the workload of log compaction.
//
// A run consists of rounds, each with new topics. A round begins with scripts on a quiet partition. Then writers update
// and delete keys and readers begin anew, while one fault follows the other. At the end the logs must converge to one
// record a key. Package verify checks the round's history.
package compaction

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "compaction", Run: run, Bucket: true,
	Faults: []runner.Fault{
		aimed("calm", (*round).calm),
		aimed("kill-worker", (*round).killWorker),
		aimed("kill-leader", (*round).killLeader),
		aimed("entries", betweenEntries(onFollower)),
		aimed("entries-worker", betweenEntries(onLeader)),
		aimed("late-swap", (*round).lateSwap),
		aimed("slow-puts", (*round).slowPuts),
		aimed("lag", (*round).lag),
		aimed("trash", (*round).trash),
	},
	Shared: []string{"kill", "pause", "cut", "restart", "clock", "boot"},
	Quick:  []string{"kill-leader", "entries"}, // these seldom have to wait for a lease to end
}

// pace has records compacted, gathered, merged and expired, and their objects deleted, within seconds. Each range of a swap
// is an entry of its own.
var pace = []string{
	"--produce.inline.max.bytes", fmt.Sprint(kafka.LargeBytes), "--produce.commit.interval.ms", "100", "--inline.gather.max.age.ms", "1500",
	"--compaction.interval.ms", "500", "--merge.interval.ms", "500", "--merge.min.age.ms", "1000", "--merge.max.batches.per.entry", "1",
	"--retention.enforcement.interval.ms", "1000", "--archive.interval.ms", "500", "--file.cleaner.retention.period.ms", "2000",
	"--file.cleaner.interval.ms", "1000", "--topic.purger.interval.ms", "2000", "--topic.undelete.window.ms", "60000",
	"--fetch.cache.max.bytes", "128KiB", "--broker.session.timeout.ms", "3000",
}

// tables are the nodes' compaction.memory.bytes. The first has ten keys.
var tables = []string{"288", "1KiB", "1MiB"}

// running is what all rounds share.
type running struct {
	*runner.Testbed
	bucket *bucket
}

func run(ctx context.Context, testbed *runner.Testbed) {
	testbed.OpenBucket(ctx, s3sim.Latency{Put: 20 * time.Millisecond, Get: 5 * time.Millisecond})
	t := &running{Testbed: testbed, bucket: &bucket{server: testbed.Bucket, objects: testbed.Objects}}
	t.Defer(t.bucket.close)
	t.CreateBrokers() // restart sets the flags
	for i, n := range t.Nodes {
		cluster.AllowDelays(n)
		n.StoreEndpoint = t.bucket.endpointFor(n)
		n.Flags = append(n.Flags, "--compaction.memory.bytes", tables[i])
	}
	t.Rounds(ctx, func(number int) report.Counts { return t.runRound(ctx, number) })
	t.CompareNodes(ctx)
}

// restart starts all nodes with compaction on or off.
func (t *running) restart(ctx context.Context, compacts bool) {
	for _, n := range t.Nodes {
		n.Kill()
	}
	t.Cluster.Flags = slices.Concat(cluster.Judged, pace, t.StoreFlags, []string{fmt.Sprint("--compaction.enable=", compacts)})
	must.Do(t.Cluster.Start(ctx))
}

// counters are the metrics that a round reports.
var counters = map[string]string{
	"cpnode_compactor_passes_total":             passes,
	"cpnode_compactor_records_removed_total":    removed,
	"cpnode_compactor_batches_refused_total":    refused,
	"cpnode_compactor_batches_unreadable_total": "unreadable batches",
	"cpnode_compactor_spilled_bytes_total":      "bytes of spilled keys",
	"cpnode_file_cleaner_objects_deleted_total": "objects deleted",
}

const (
	passes  = "passes"
	removed = "records removed"
	refused = "swaps refused"
)

// meter keeps the counters of each process. What one counts between the last sample and its end is lost.
type meter map[int]report.Counts

// sample returns the sums.
func (m meter) sample(ctx context.Context, c *localcluster.Cluster) report.Counts {
	for _, n := range c.Nodes {
		if values, err := n.Metrics(ctx); err == nil {
			m[n.PID()] = report.Counts{}
			for name, what := range counters {
				m[n.PID()][what] = int(values[name])
			}
		}
	}
	sums := report.Counts{}
	for _, counts := range m {
		sums.Add(counts)
	}
	return sums
}
