// Package transactions is the workload of Kafka transactions.
//
// A run consists of rounds. In each, clients of Java, librdkafka and franz-go copy numbered records between topics
// through a proxy that holds requests back, while one step follows the other: a fault, or a script that sends single
// requests in an order that is hard to hit by chance. Package verify then checks the round's history.
package transactions

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/runtimes"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "transactions", Run: run, Bucket: true, Flags: []string{"franz-go"},
	Faults: []runner.Fault{
		script("late-end", (*scene).lateEnd),
		script("late-batch", (*scene).lateBatch),
		script("late-offsets", (*scene).lateOffsets),
		script("zombie", (*scene).zombie),
		script("timeout", (*scene).timeout),
		script("pending-offsets", (*scene).pendingOffsets),
		script("merge", (*scene).merge),
		script("trash", (*scene).trash),
		fault("slow-puts", (*round).slowPuts),
		fault("freeze", (*round).freezeCopiers),
		fault("fence", (*round).fenceCopiers),
		runner.Own("restore", (*round).restore).AtEnd(), // it invalidates what was read shortly before
	},
	Shared: []string{"kill", "pause", "cut", "mix", "restart", "transfer", "clock", "boot"},
	Quick:  []string{"late-end", "late-batch", "late-offsets", "zombie", "timeout", "pending-offsets", "merge", "trash", "kill", "restore"},
}

// pace has records gathered, merged and archived, groups rebalanced and brokers fenced within seconds.
var pace = []string{
	"--produce.inline.max.bytes", fmt.Sprint(kafka.LargeBytes), "--produce.commit.interval.ms", "100", "--inline.gather.max.age.ms", "500",
	"--merge.interval.ms", "500", "--merge.min.age.ms", "1000", "--archive.interval.ms", "500", "--fetch.cache.max.bytes", "1MiB",
	"--group.initial.rebalance.delay.ms", "200", "--group.min.session.timeout.ms", "1000", "--broker.session.timeout.ms", "3000",
	"--topic.undelete.window.ms", "60000", "--topic.purger.interval.ms", "10000", "--file.cleaner.interval.ms", "10000",
}

// advertisedVar is in the environment because a restore replaces a node's flags.
const advertisedVar = "CPNODE_KAFKA_ADVERTISED_ADDR"

// running is what all rounds share.
type running struct {
	*runner.Testbed // nil under a Load
	site
	rest     time.Duration // of each client of this process, between its steps
	proxy    *proxy
	runtimes runtimes.Installed
}

func run(ctx context.Context, testbed *runner.Testbed) {
	t := &running{Testbed: testbed, proxy: newProxy()}
	t.dial = kafka.DialOver(hostnet.System)
	t.logDir = t.Path("")
	defer t.proxy.close()
	if !t.Options.FranzGo {
		t.runtimes = runtimes.Provide(ctx, "transactions", t.Path("java"), t.Out)
	}
	t.OpenBucket(ctx, s3sim.S3Latency())
	t.CreateBrokers(cluster.Judged, pace)
	for _, n := range t.Nodes {
		n.Env[advertisedVar] = must.Get(t.proxy.listen(n.KafkaAddr))
		t.bootstrap = append(t.bootstrap, n.Env[advertisedVar])
		t.brokers = append(t.brokers, kafka.Broker{Node: n.ID, Addr: n.KafkaAddr})
	}
	must.Do(t.Cluster.Start(ctx))
	t.Rounds(ctx, func(number int) counts { return t.runRound(ctx, number) })
	for _, n := range t.Nodes {
		delete(n.Env, advertisedVar) // it needs a Kafka port
	}
	t.CompareNodes(ctx)
}
