package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// cleanShutdowns is how many brokers a seed stops, one after the other.
	cleanShutdowns = 2
	// exitWithin bounds a drain, which may take its time three times, and the close that follows.
	exitWithin = 3*shortDrain + 5*time.Second
	// transferWithin is how soon after the leader's exit another node must lead. An election would take longer.
	transferWithin = 200 * time.Millisecond
	// shutdownPause is how long the process stays down.
	shutdownPause = 1500 * time.Millisecond
)

// shutDownCleanly stops brokers under producers that cannot repeat a record. No fault overlaps with the first stops, so no loss has an
// excuse. The last stop is during an outage.
func (l *mixedLoad) shutDownCleanly(ctx context.Context) {
	random := rand.New(rand.NewPCG(l.scenario.Seed, 9))
	within(ctx, mendWithin, "the cluster is not whole before a shutdown", l.allReady)
	for i := range cleanShutdowns {
		machines := l.inUse()
		index := random.IntN(len(machines))
		if leader := l.leader(); i == 0 && len(l.nodes) > 1 && leader != nil {
			index = slices.Index(machines, leader)
		}
		m := machines[index]
		l.clients.ProduceDuringShutdown(ctx, l.site(), mix.Shutdown{
			Broker: index, KeepsQuorum: !m.isNode || len(l.nodes) > 1,
			Stop:         func() { l.stopCleanly(ctx, m, random) },
			AwaitRestart: func() { l.awaitRestart(ctx) },
		})
	}
	l.shutDownInOutage(ctx, random)
}

func (l *mixedLoad) awaitRestart(ctx context.Context) {
	within(ctx, mendWithin, "the cluster is not whole after a shutdown", l.allReady)
}

// stopCleanly returns when the process of a machine has exited. Commits, uploads and requests may be slow meanwhile, so that some
// are in flight.
func (l *mixedLoad) stopCleanly(ctx context.Context, m *machine, random *rand.Rand) {
	o := order{down: shutdownPause, skipsDrain: random.IntN(2) == 0}
	logDelay := ms(oneOf[int64](random, 0, 0, 10, 50))
	bucketDelay := ms(oneOf[int64](random, 0, 0, 500))
	networkDelay := ms(oneOf[int64](random, 0, 10, 40))
	l.say("%s shuts down; without a drain: %t; delays of the log, the bucket and the clients: %s, %s, %s",
		m.name, o.skipsDrain, logDelay, bucketDelay, networkDelay)
	l.delayClients(m, networkDelay)
	defer l.delayClients(m, -networkDelay)
	stopping, stopped := context.WithCancel(ctx)
	var slow sync.WaitGroup
	defer slow.Wait()
	defer stopped()
	slow.Go(func() { slowDown(stopping, logDelay, exitWithin, l.nodes...) })
	defer m.bucket.Load().Inject(simbucket.Fault{Delay: bucketDelay})()
	must.Sleep(ctx, ms(random.Int64N(300)))
	wasLeader := l.leader() == m
	mustDrain := !o.skipsDrain && len(l.nodes) > 1 // the producers are connected, and other brokers can take them
	began := time.Now()
	l.stopWithin(ctx, m, o, exitWithin, "a clean shutdown takes too long")
	if took := time.Since(began); mustDrain && took < shortDrain {
		l.fail("a broker with clients has skipped its drain: %s has exited after %s", m.name, took)
	}
	if wasLeader && len(l.nodes) > 1 {
		within(ctx, transferWithin, "the leader has shut down without a transfer of its leadership", func() {
			must.Hold(slices.ContainsFunc(l.nodes, (*machine).hasLeaderRole), "no node leads after %s", m.name)
		})
		l.reach(leadershipHandedOver)
	}
}

func (m *machine) hasLeaderRole() bool {
	p := m.running()
	return p != nil && p.node.Status().Role == "leader"
}

// stopWithin stops the process of a machine, and fails unless it exits within a limit.
func (l *mixedLoad) stopWithin(ctx context.Context, m *machine, o order, limit time.Duration, otherwise string) {
	must.Hold((&nemesis{cluster: l.cluster}).order(ctx, m, o), "%s does not run", m.name)
	within(ctx, limit, otherwise, func() { must.Hold(m.isVacant(), "%s is still running after %s", m.name, limit) })
}

// delayClients changes the latency between the clients and a machine, in both directions.
func (l *mixedLoad) delayClients(m *machine, by time.Duration) {
	for _, link := range []direction{{clientsIP, m.ip}, {m.ip, clientsIP}} {
		l.network.Change(link.from, link.to, func(link *simnet.Link) { link.Delay += by })
	}
}
