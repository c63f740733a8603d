// Package schemas is the workload of the schema registry.
//
// Clients register schemas at three brokers at once, read each back from another broker, and delete some for good, while
// the topic _schemas is compacted. No id may ever have two schemas, not even across a restore or the deletion of
// that topic. After each fault, every broker must have every acknowledged schema, except those that these two were allowed to lose.
package schemas

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "schemas", Run: run,
	Faults: []runner.Fault{
		runner.Own("calm", (*scenario).calm),
		runner.Own("restore", (*scenario).restore),
		runner.Own("topic-deleted", (*scenario).deleteTopic),
	},
	Shared: nemesis.Names(),
	Quick:  []string{"kill", "restore"},
}

// pace has the topic compacted within seconds. The archive keeps its interval, so that a restore loses schemas.
var pace = []string{
	"--compaction.interval.ms", "500", "--compaction.max.wait.ms", "1000", "--inline.gather.max.age.ms", "1000",
	"--broker.session.timeout.ms", "3000",
}

// addrVariable stands for schema.registry.addr, since faults replace the flags.
const addrVariable = "CPNODE_SCHEMA_REGISTRY_ADDR"

// stride is how many registrations each broker acknowledges before and after a fault.
const stride = 30

// tick is the time between two registrations of a client.
const tick = 50 * time.Millisecond

// scenario is one run.
type scenario struct {
	*runner.Testbed
	ledger     *ledger
	registries []registry // of Nodes
	load       *load
}

func run(ctx context.Context, t *runner.Testbed) {
	s := &scenario{Testbed: t, ledger: newLedger()}
	t.OpenDirectory("objects")
	t.CreateBrokers(cluster.Judged, pace)
	s.openRegistries()
	must.Do(t.Cluster.Start(ctx))
	s.load = startLoad(ctx, s.registries, s.ledger, tick)
	failure := must.Try(func() {
		s.load.advance(ctx, stride)
		t.InjectAll(ctx, s)
	})
	s.load.stop()
	t.Conclude(s.ledger.acks, s.ledger.violations, failure)
	t.Say("%s", s.ledger.counts)
	must.Do(s.ledger.counts.Require(report.Counts{acknowledged: stride, readBack: stride}))
	for _, n := range t.Nodes { // the comparison restarts them without Kafka
		delete(n.Env, addrVariable)
	}
	t.CompareNodes(ctx)
}

// openRegistries gives each node a registry, from its next start on.
func (s *scenario) openRegistries() {
	s.registries = nil
	for _, n := range s.Nodes {
		addr := must.Get(loopback.FreeAddr())
		if n.Env == nil {
			n.Env = map[string]string{}
		}
		n.Env[addrVariable] = addr
		s.registries = append(s.registries, registry{"http://" + addr, http.DefaultClient})
	}
}

// Meet implements runner.Target.
func (s *scenario) Meet(ctx context.Context, fault string) {
	s.Inject(ctx, fault)
	s.calm(ctx)
}

// calm lets the clients go on, and then compares each broker with what was acknowledged.
func (s *scenario) calm(ctx context.Context) {
	s.load.advance(ctx, stride)
	s.load.compare(ctx)
	must.Hold(!s.ledger.violated(), "the run ends at its first violation")
}

// restore loses all disks under load, some registrations after the archive was last known to be complete.
func (s *scenario) restore(ctx context.Context) {
	archived := s.ledger.length()
	must.Retry(ctx, "the archiver", func() { must.Do(cluster.RunWorker(ctx, s.Control, "archiver")) })
	s.load.advance(ctx, stride)
	s.Cluster.Close()
	s.load.stop()
	s.ledger.mayLoseFrom(archived)
	s.Restore(ctx, s.openRegistries, cluster.Judged, pace)
	// The restored node has started without peers. It needs them if a fault wipes it.
	s.Nodes[0].Flags = slices.Concat(s.Nodes[0].Flags, []string{"--peers", localcluster.Peers(s.Nodes...)})
	s.load = startLoad(ctx, s.registries, s.ledger, tick)
	s.calm(ctx)
}

// deleteTopic is an operator's mistake under load. It loses every schema, but must free no id.
func (s *scenario) deleteTopic(ctx context.Context) {
	s.ledger.losing.Store(true)
	var topic *ops.DescribeTopicResponse
	must.Retry(ctx, "the topic", func() {
		topic = must.Get(s.Control.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: topicname.Schemas}))
	})
	must.Retry(ctx, "its deletion", func() {
		must.Get(s.Control.DeleteTopics(ctx, &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{topic.TopicID}}))
	})
	s.load.stop() // what it was told until now may be of the old topic
	s.ledger.mayLoseFrom(0)
	s.ledger.losing.Store(false)
	s.load = startLoad(ctx, s.registries, s.ledger, tick)
	s.calm(ctx)
}
