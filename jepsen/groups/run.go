package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/test/must"
)

const (
	// session is the members' session timeout, and their rebalance timeout.
	session       = 4 * time.Second
	interval      = 300 * time.Millisecond
	brokerSession = 3 * time.Second
)

// pace has members and brokers time out within seconds.
var pace = []string{
	"--group.consumer.session.timeout.ms", fmt.Sprint(session.Milliseconds()), "--group.consumer.heartbeat.interval.ms", fmt.Sprint(interval.Milliseconds()),
	"--group.consumer.assignment.interval.ms", "100", "--group.initial.rebalance.delay.ms", "0", "--group.min.session.timeout.ms", "1000",
	"--broker.session.timeout.ms", fmt.Sprint(brokerSession.Milliseconds()), "--topic.undelete.window.ms", "60000", "--object.store.type", "directory",
}

// testbed is what all rounds share.
type testbed struct {
	options
	out     io.Writer
	began   time.Time
	random  *rand.Rand // for the goroutine of the steps
	cluster *localcluster.Cluster
	control *api.Client
}

// run leaves no process behind.
func run(ctx context.Context, o options, out io.Writer) {
	t := &testbed{options: o, out: out, random: rand.New(rand.NewPCG(o.seed, 0))}
	must.Do(localcluster.Provide(ctx, o.binary, t.path("cpnode"), "-tags", cluster.FaultsTag))
	t.equip()
	defer t.cluster.Close()
	t.began = time.Now()
	t.say("seed %d, under %s", o.seed, o.dir)
	must.Do(t.cluster.Start(ctx))
	t.control = must.Get(t.cluster.Client())
	defer t.control.Close()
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

// now is the time of a history.
func (t *testbed) now() int64 { return int64(time.Since(t.began)) }

func (t *testbed) say(format string, args ...any) {
	fmt.Fprintf(t.out, "%6.1fs  %s\n", time.Since(t.began).Seconds(), fmt.Sprintf(format, args...))
}

func (t *testbed) equip() {
	t.cluster = must.Get(localcluster.New(t.path("cpnode"), t.dir, "a", "b", "c"))
	must.Do(os.Mkdir(t.path("objects"), 0o700))
	t.cluster.Flags = slices.Concat(cluster.Judged, pace, []string{"--object.store.directory", t.path("objects")})
	must.Do(cluster.Interpose(t.cluster))
	for _, n := range t.cluster.Nodes {
		cluster.AllowDelays(n)
		n.KafkaAddr = must.Get(loopback.FreeAddr())
	}
}

// connect returns a client that begins at any broker.
func (t *testbed) connect(options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, i := range rand.Perm(len(t.cluster.Nodes)) {
		seeds = append(seeds, t.cluster.Nodes[i].KafkaAddr)
	}
	return must.Get(kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(200*time.Millisecond))...))
}
