package brokers

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/runtimes"
	"github.com/cpnode/cpnode/test/framework/must"
)

// test is what sets the workloads of this package apart.
type test struct {
	work    func(*running, context.Context) // starts its clients, injects all faults, and ends the clients
	flags   []string                        // of the nodes
	options []kgo.Opt                       // of franz-go, beyond its defaults
	fleet   bool                            // the brokers are not the nodes
	franzGo bool                            // it has no clients in other languages
}

// running is one test: three nodes, their brokers and their clients.
type running struct {
	*runner.Testbed
	recorder *history.Recorder
	clients  *kafka.Clients
	admin    *kafka.Admin
	runtimes runtimes.Installed
	fleet    *fleet // nil where the nodes are the brokers

	foreigners []*foreign
	topics     []string // that are read at the end
}

func (t test) run(ctx context.Context, testbed *runner.Testbed) {
	r := &running{Testbed: testbed}
	r.Judge(ctx, func() { r.record(ctx, t) })
}

// record runs a test, from the first start of the nodes until they have stopped.
func (r *running) record(ctx context.Context, t test) {
	r.OpenDirectory("records")
	if t.fleet {
		r.equipFleet(t.flags)
		defer r.fleet.links.Close()
	} else {
		r.equipNodes(t.flags)
	}
	must.Do(r.Cluster.Start(ctx))
	if t.fleet {
		r.fleet.growTo(1)
		r.fleet.awaitReady(ctx)
	}
	r.recorder = r.NewRecorder()
	r.clients = kafka.New(r.recorder, r.kafkaAddrs(), t.options...)
	defer r.clients.Abandon()
	r.admin = must.Get(r.clients.Admin())
	defer r.admin.Close()
	if !t.franzGo && !r.Options.FranzGo {
		r.runtimes = runtimes.Provide(ctx, "brokers", r.Path("java"), r.Out)
	}
	defer func() {
		for _, f := range r.foreigners {
			f.kill()
		}
	}()
	t.work(r, ctx)
	r.readAll(ctx)
	r.stop(ctx)
}

// stop ends the nodes, whose files must be clean.
func (r *running) stop(ctx context.Context) {
	if r.fleet != nil {
		for _, b := range r.fleet.up {
			must.Do(b.Stop())
		}
	}
	must.Do(r.Cluster.Stop())
	for _, n := range r.Nodes {
		found := must.Get(r.Cluster.Check(ctx, n))
		if !found.Clean {
			r.clients.Failed("node "+n.ID, "cpnode check finds damage")
		}
	}
}

// equipNodes makes each node a broker in a zone of its own.
func (r *running) equipNodes(flags []string) {
	r.CreateBrokers(cluster.Judged, flags)
	for _, n := range r.Nodes {
		cluster.AllowDelays(n)
		n.Flags = append(n.Flags, "--broker.rack", n.ID)
	}
}

// kafkaAddrs are where brokers listen, when they run.
func (r *running) kafkaAddrs() (addrs []string) {
	if r.fleet == nil {
		return r.KafkaAddrs()
	}
	for _, b := range r.fleet.slots {
		addrs = append(addrs, b.KafkaAddr)
	}
	return addrs
}

func (r *running) bootstrapList() string { return strings.Join(r.kafkaAddrs(), ",") }

// createTopic makes a topic that is read by everybody at the end.
func (r *running) createTopic(ctx context.Context, topic history.Topic) {
	r.topics = append(r.topics, topic.Name)
	must.Do(r.admin.EnsureTopic(ctx, topic))
}

// readAll reads what every broker has.
func (r *running) readAll(ctx context.Context) {
	must.Get(r.Cluster.Settle(ctx))
	brokers := r.Nodes
	if r.fleet != nil {
		brokers = r.fleet.up
	}
	for _, n := range brokers {
		for _, topic := range r.topics {
			must.Do(r.clients.ReadAll(ctx, n.ID, n.KafkaAddr, topic))
		}
	}
}
