package brokers

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	readTopic      = "orders"
	readPartitions = 6

	// A cut is longer than the session of a broker, after which others coordinate its groups.
	longestCut = 30 * time.Second
	leastCut   = 15 * time.Second
	// deadFor is how long a killed coordinator stays away: its groups have another one by then.
	deadFor = 12 * time.Second
	// watchInterval is how often somebody looks where groups are.
	watchInterval = 300 * time.Millisecond
)

// coordinator cuts brokers off that coordinate groups, and kills them. Clients reach them all the
// time.
func (r *running) coordinator(ctx context.Context) {
	r.createTopic(ctx, history.Topic{Name: readTopic, Partitions: readPartitions})
	w := must.Get(r.clients.Write(kafka.Writing{Name: "writer", Topic: readTopic, Every: franzGoInterval}))
	g := r.joinGroups(ctx)
	watching, end := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { r.watchOffsets(watching, g.names) })
	defer watch.Wait()
	defer end()
	r.InjectAll(ctx, g)
	end()
	watch.Wait()
	must.Do(errors.Join(patiently(ctx, w.Stop), g.leave(ctx)))
}

// watchOffsets writes down where groups are. A read that fails says nothing.
func (r *running) watchOffsets(ctx context.Context, groups []string) {
	for sleep.For(ctx, watchInterval) == nil {
		for _, group := range groups {
			asking, cancel := context.WithTimeout(ctx, 5*time.Second)
			_ = r.admin.Committed(asking, group, readTopic)
			cancel()
		}
	}
}

// coordinatorOf is the node whose broker coordinates a group.
func (r *running) coordinatorOf(ctx context.Context, group string) (at *localcluster.Node) {
	admin := r.looker()
	defer admin.Close()
	must.Await(ctx, "a coordinator of group "+group, func() bool {
		found := admin.FindGroupCoordinators(ctx, group)[group]
		at = r.nodeAt(found.Host, found.Port)
		return found.Err == nil && at != nil
	})
	return at
}

// Meet implements runner.Target.
func (g *groups) Meet(ctx context.Context, fault string) {
	g.run.Inject(ctx, fault)
	g.awaitShared(ctx)
}

// cutCoordinator cuts the coordinator of each group in turn off from the other nodes, though not from its
// clients. Meanwhile the static members are started again.
func (g *groups) cutCoordinator(ctx context.Context) {
	r := g.run
	n := r.coordinatorOf(ctx, g.names[g.cuts%len(g.names)])
	g.cuts++
	length := min(longestCut, max(leastCut, r.Options.Length/2))
	r.fault(ctx, "coordinator cut off", n, func() {
		defer cluster.Links(r.Cluster).Heal()
		cluster.CutOff(r.Cluster, n, true, true)
		until := time.Now().Add(length)
		must.Sleep(ctx, r.between(length/3, length*2/3)) // mostly when there is another one
		g.restartStatic(ctx)
		must.Sleep(ctx, time.Until(until))
	})
}

// killCoordinator kills the coordinator of the last group, whose members keep what they have.
func (g *groups) killCoordinator(ctx context.Context) {
	r := g.run
	g.awaitShared(ctx)
	n := r.coordinatorOf(ctx, g.names[len(g.names)-1])
	before := g.moved()
	r.killFor(ctx, "coordinator killed", n, deadFor)
	if moved := g.moved() - before; moved > 0 {
		r.clients.Failed("group "+javaGroup, "the death of a coordinator moved partitions among its members")
	}
}
