package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/test/must"
)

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

// testbed is what all rounds share.
type testbed struct {
	options
	out     io.Writer
	began   time.Time
	random  *rand.Rand
	bucket  *bucket
	cluster *localcluster.Cluster
	control *api.Client
}

// run leaves no process behind.
func run(ctx context.Context, o options, out io.Writer) {
	t := &testbed{options: o, out: out, random: rand.New(rand.NewPCG(o.seed, 0)), bucket: openBucket(ctx, o.dir)}
	defer t.bucket.close()
	must.Do(localcluster.Provide(ctx, o.binary, t.path("cpnode"), "-tags", cluster.FaultsTag))
	t.equip()
	defer t.cluster.Close()
	t.control = must.Get(t.cluster.Client())
	defer t.control.Close()
	t.began = time.Now()
	t.say("seed %d, under %s", o.seed, o.dir)
	rounds, total := 0, report.Counts{}
	for rounds == 0 || t.hasTime() {
		rounds++
		must.In(fmt.Sprint("round ", rounds), func() { total.Add(t.runRound(ctx, rounds)) })
	}
	must.Do(cluster.CompareBrokers(ctx, t.cluster))
	t.say("the nodes have equal states, and pass cpnode check")
	t.say("no violation in %d rounds: %s", rounds, total)
}

func (t *testbed) hasTime() bool { return t.length > 0 && time.Since(t.began) < t.length }

func (t *testbed) path(name string) string { return filepath.Join(t.dir, name) }

func (t *testbed) say(format string, args ...any) {
	fmt.Fprintf(t.out, "%6.1fs  %s\n", time.Since(t.began).Seconds(), fmt.Sprintf(format, args...))
}

func (t *testbed) equip() {
	t.cluster = must.Get(localcluster.New(t.path("cpnode"), t.dir, "a", "b", "c"))
	must.Do(cluster.Interpose(t.cluster))
	for i, n := range t.cluster.Nodes {
		cluster.AllowDelays(n)
		n.KafkaAddr = must.Get(loopback.FreeAddr())
		n.Flags = append(n.Flags, "--object.store.endpoint", t.bucket.endpointFor(n), "--compaction.memory.bytes", tables[i])
	}
}

// restart starts all nodes with compaction on or off.
func (t *testbed) restart(ctx context.Context, compacts bool) {
	for _, n := range t.cluster.Nodes {
		n.Kill()
	}
	t.cluster.Flags = slices.Concat(cluster.Judged, pace, t.bucket.flags, []string{fmt.Sprint("--compaction.enable=", compacts)})
	must.Do(t.cluster.Start(ctx))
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
