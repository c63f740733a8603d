// Package shares is the workload of share groups.
//
// A run consists of rounds, each with new topics and a new group, on three nodes and a broker without disks. Members in two
// zones send single requests, so that the history says exactly which locks each had. They accept, release, reject, renew, stall
// and die, while records are written, aborted, compacted and expired. Package verify checks the history.
package shares

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/network"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "shares", Run: run, CutsLinks: true,
	Faults: []runner.Fault{
		settled("kill-holder", at((*round).anyHolder, (*round).kill)),
		settled("pause-holder", at((*round).anyHolder, (*round).pause)),
		settled("cut-holder", at((*round).anyHolder, (*round).cut)),
		settled("kill-coordinator", at((*round).coordinator, (*round).kill)),
		settled("pause-coordinator", at((*round).coordinator, (*round).pause)),
		settled("cut-coordinator", at((*round).coordinator, (*round).cut)),
		settled("rejoin", (*round).rejoin),
		settled("late-writes", (*round).lateWrites),
		settled("held-write", (*round).heldWrite),
		settled("reset", (*round).reset),
		settled("gap", (*round).gap),
		settled("restore", (*round).restore).AtEnd(),
	},
	Shared: []string{"kill", "pause", "cut", "restart", "boot"},
	Quick:  []string{"held-write", "reset", "gap"},
}

const (
	lockDuration  = 2 * time.Second
	deliveryLimit = 8
	maxLocks      = 100
	brokerSession = 3 * time.Second
)

// brokerPace has locks and members time out, and records compacted, within seconds.
var brokerPace = []string{
	"--group.share.record.lock.duration.ms", fmt.Sprint(lockDuration.Milliseconds()),
	"--group.share.delivery.count.limit", fmt.Sprint(deliveryLimit), "--group.share.partition.max.record.locks", fmt.Sprint(maxLocks),
	"--group.share.session.timeout.ms", "4000", "--group.share.heartbeat.interval.ms", "300", "--group.share.assignment.interval.ms", "100",
	"--produce.inline.max.bytes", fmt.Sprint(kafka.LargeBytes), "--produce.commit.interval.ms", "50", "--fetch.cache.max.bytes", "128KiB",
	"--compaction.interval.ms", "500", "--merge.interval.ms", "500", "--merge.min.age.ms", "1000",
}

var nodePace = []string{
	"--broker.session.timeout.ms", fmt.Sprint(brokerSession.Milliseconds()), "--retention.enforcement.interval.ms", "1000",
	"--archive.interval.ms", "500", "--file.cleaner.retention.period.ms", "2000", "--file.cleaner.interval.ms", "1000",
	"--inline.gather.max.age.ms", "1500",
}

// running is what all rounds share.
type running struct {
	*runner.Testbed
	diskless *localcluster.Node
	links    *network.Links // from it to the nodes
}

func run(ctx context.Context, testbed *runner.Testbed) {
	t := &running{Testbed: testbed}
	t.OpenDirectory("objects")
	t.CreateBrokers(cluster.Judged, brokerPace, nodePace)
	t.equipNodes()
	must.Do(t.Cluster.Start(ctx))
	t.addDiskless(ctx)
	t.Rounds(ctx, func(number int) report.Counts { return t.runRound(ctx, number) })
	must.Do(t.diskless.Stop())
	t.CompareNodes(ctx)
}

func (t *running) equipNodes() {
	for i, n := range t.Nodes {
		cluster.AllowDelays(n)
		n.Flags = append(n.Flags, "--broker.rack", kafka.Zones[i])
	}
}

func (t *running) addDiskless(ctx context.Context) {
	links := network.New()
	t.Defer(func() error {
		links.Close()
		return nil
	})
	b := must.Get(t.Cluster.AddBroker("diskless", slices.Concat(t.StoreFlags, brokerPace, []string{"--broker.rack", kafka.Zones[0]})...))
	for i, n := range t.Nodes {
		b.Endpoints[i] = "http://" + must.Get(links.Between(b.ID, n.ID, n.HTTPAddr))
	}
	t.diskless, t.links = b, links
	t.startAll(ctx)
}

func (t *running) startAll(ctx context.Context) {
	must.Do(t.Cluster.Start(ctx))
	must.Do(t.diskless.Start())
	must.Do(t.diskless.AwaitReady(ctx))
}

// connect returns a client of the present cluster. With its default timeouts, a client can wait for a broker that has lost power for
// longer than the patience of a round.
func (t *running) connect(options ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return t.Network.Dial(ctx, addr)
	}
	options = append(options, kgo.SeedBrokers(t.KafkaAddrs()...), kgo.Dialer(dial), kgo.MetadataMinAge(200*time.Millisecond),
		kgo.ProduceRequestTimeout(writeTimeout), kgo.RequestTimeoutOverhead(writeTimeout))
	return must.Get(kgo.NewClient(options...))
}
