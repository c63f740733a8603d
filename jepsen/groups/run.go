// Package groups is the workload of consumer groups of both protocols.
//
// A run consists of rounds, each with new topics and groups. The members of one group send single requests, so that the
// history says exactly what each was told and when. They join, leave, stall, die and lose answers, and the group must
// settle after each fault. A second group of franz-go clients reads records meanwhile. Package verify checks the history.
package groups

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "groups", Run: run, CutsLinks: true,
	Faults: []runner.Fault{
		settled("churn", amidChurn(func(_ *round, ctx context.Context) { must.Sleep(ctx, 2*session) })),
		settled("topics", amidChurn((*round).changeTopics)),
		settled("cut-coordinator", amidChurn((*round).cutCoordinator)),
		settled("quiet-kill", (*round).quietKill),
		settled("late-writes", (*round).lateWrites),
		settled("held-write", (*round).heldWrite),
		settled("convert", convert(func(*round, context.Context) {})),
		settled("convert-kill", convert((*round).killCoordinator)),
		settled("convert-cut", convert((*round).cutCoordinator)),
	},
	Shared: []string{"kill", "pause", "cut", "restart", "boot"},
	Quick:  []string{"convert", "quiet-kill"},
}

const (
	// session is the members' session timeout, and their rebalance timeout.
	session       = 4 * time.Second
	interval      = 300 * time.Millisecond
	brokerSession = 3 * time.Second
)

// pace has members and brokers time out within seconds.
var pace = []string{
	"--group.consumer.session.timeout.ms", fmt.Sprint(session.Milliseconds()),
	"--group.consumer.heartbeat.interval.ms", fmt.Sprint(interval.Milliseconds()),
	"--group.consumer.assignment.interval.ms", "100", "--group.initial.rebalance.delay.ms", "0", "--group.min.session.timeout.ms", "1000",
	"--broker.session.timeout.ms", fmt.Sprint(brokerSession.Milliseconds()), "--topic.undelete.window.ms", "60000",
}

// running is what all rounds share.
type running struct{ *runner.Testbed }

func run(ctx context.Context, testbed *runner.Testbed) {
	t := &running{testbed}
	t.OpenDirectory("objects")
	t.CreateBrokers(cluster.Judged, pace)
	for _, n := range t.Nodes {
		cluster.AllowDelays(n)
	}
	must.Do(t.Cluster.Start(ctx))
	t.Rounds(ctx, func(number int) report.Counts { return t.runRound(ctx, number) })
	t.CompareNodes(ctx)
}

// connect returns a client that begins at any broker.
func (t *running) connect(options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, i := range rand.Perm(len(t.Nodes)) {
		seeds = append(seeds, t.Nodes[i].KafkaAddr)
	}
	options = append(options, kgo.SeedBrokers(seeds...), kgo.Dialer(kafka.DialOver(t.Network)), kgo.MetadataMinAge(200*time.Millisecond))
	return must.Get(kgo.NewClient(options...))
}
