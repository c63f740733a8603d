package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/runtimes"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/must"
)

// pace has records gathered, merged and archived, groups rebalanced and brokers fenced within seconds.
var pace = []string{
	"--produce.inline.max.bytes", fmt.Sprint(kafka.LargeBytes), "--produce.commit.interval.ms", "100", "--inline.gather.max.age.ms", "500",
	"--merge.interval.ms", "500", "--merge.min.age.ms", "1000", "--archive.interval.ms", "500", "--fetch.cache.max.bytes", "1MiB",
	"--group.initial.rebalance.delay.ms", "200", "--group.min.session.timeout.ms", "1000", "--broker.session.timeout.ms", "3000",
	"--topic.undelete.window.ms", "60000", "--topic.purger.interval.ms", "10000", "--file.cleaner.interval.ms", "10000",
}

// advertisedVar is in the environment because a restore replaces a node's flags.
const advertisedVar = "CPNODE_KAFKA_ADVERTISED_ADDR"

// testbed is what all rounds share.
type testbed struct {
	options
	out        io.Writer
	began      time.Time
	random     *rand.Rand
	bucket     *s3sim.Server
	storeFlags []string
	cluster    *localcluster.Cluster
	proxy      *proxy
	bootstrap  []string // the proxy's addresses
	control    *api.Client
	runtimes   runtimes.Installed
}

// run leaves no process behind.
func run(ctx context.Context, o options, out io.Writer) {
	t := &testbed{options: o, out: out, random: rand.New(rand.NewPCG(o.seed, 0)), proxy: newProxy()}
	defer t.proxy.close()
	must.Do(localcluster.Provide(ctx, o.binary, t.path("cpnode"), "-tags", cluster.FaultsTag))
	if !o.franzGo {
		t.runtimes = runtimes.Provide(ctx, "transactions", t.path("java"), out)
	}
	t.openBucket()
	defer t.bucket.Close() //nolint:errcheck // its objects are in memory
	t.equip()
	defer t.cluster.Close()
	t.began = time.Now()
	t.say("seed %d, under %s", o.seed, o.dir)
	must.Do(t.cluster.Start(ctx))
	t.control = must.Get(t.cluster.Client())
	defer func() { t.control.Close() }() // a restore replaces it
	rounds, total := 0, counts{}
	for rounds == 0 || time.Since(t.began) < o.length {
		rounds++
		must.In(fmt.Sprint("round ", rounds), func() { total.Add(t.runRound(ctx, rounds)) })
	}
	t.compareNodes(ctx)
	t.say("no violation in %d rounds of %d steps: %s", rounds, len(o.steps), total)
}

func (t *testbed) path(name string) string { return filepath.Join(t.dir, name) }

func (t *testbed) say(format string, args ...any) {
	fmt.Fprintf(t.out, "%6.1fs  %s\n", time.Since(t.began).Seconds(), fmt.Sprintf(format, args...))
}

func (t *testbed) openBucket() {
	t.bucket = must.Get(s3sim.Start(s3sim.Config{Latency: s3sim.S3Latency()}))
	t.storeFlags = must.Get(cluster.BucketFlags(t.bucket, t.dir))
}

// equip creates three brokers that advertise the proxy.
func (t *testbed) equip() {
	t.cluster = must.Get(localcluster.New(t.path("cpnode"), t.dir, "a", "b", "c"))
	t.cluster.Flags = slices.Concat(cluster.Judged, pace, t.storeFlags)
	must.Do(cluster.Interpose(t.cluster))
	for _, n := range t.cluster.Nodes {
		n.KafkaAddr = must.Get(loopback.FreeAddr())
		n.Env[advertisedVar] = must.Get(t.proxy.listen(n.KafkaAddr))
		t.bootstrap = append(t.bootstrap, n.Env[advertisedVar])
	}
}

// administer repeats a call until it succeeds, each time with a client that has no stale metadata.
func (t *testbed) administer(ctx context.Context, what string, call func(*kadm.Client)) {
	must.Retry(ctx, what, func() {
		client := must.Get(kgo.NewClient(kgo.SeedBrokers(t.bootstrap...)))
		defer client.Close()
		call(kadm.NewClient(client))
	})
}

// compareNodes stops the nodes, whose states must be intact and equal.
func (t *testbed) compareNodes(ctx context.Context) {
	for _, n := range t.cluster.Nodes {
		delete(n.Env, advertisedVar)
	}
	must.Do(cluster.CompareBrokers(ctx, t.cluster))
	t.say("the nodes have equal states, and pass cpnode check")
}
