package sim

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
	"github.com/cpnode/cpnode/test/must"
)

const (
	// cleanShutdowns is how many brokers a seed stops, one after the other.
	cleanShutdowns = 2
	// exitWithin bounds a drain, which may take its time three times, and the close that follows.
	exitWithin = 3*shortDrain + 5*time.Second
	// shutdownPause is how long the process stays down.
	shutdownPause = 1500 * time.Millisecond
)

// shutDownCleanly stops brokers under producers that cannot repeat a record. No fault overlaps with a stop, so no loss has an excuse.
func (l *mixedLoad) shutDownCleanly(ctx context.Context) {
	random := rand.New(rand.NewPCG(l.scenario.Seed, 9))
	for range cleanShutdowns {
		within(ctx, mendWithin, "the cluster is not whole before a shutdown", l.allReady)
		machines := l.inUse()
		index := random.IntN(len(machines))
		m := machines[index]
		l.clients.ProduceDuringShutdown(ctx, l.site(), mix.Shutdown{
			Broker: index, KeepsQuorum: !m.isNode || len(l.nodes) > 1,
			Stop:         func() { l.stopCleanly(ctx, m, random) },
			AwaitRestart: func() { within(ctx, mendWithin, "the cluster is not whole after a shutdown", l.allReady) },
		})
	}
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
	must.Hold((&nemesis{cluster: l.cluster}).order(ctx, m, o), "%s does not run", m.name)
	within(ctx, exitWithin, "a clean shutdown takes too long", func() { must.Hold(m.isVacant(), "%s is still running", m.name) })
}

// delayClients changes the latency between the clients and a machine, in both directions.
func (l *mixedLoad) delayClients(m *machine, by time.Duration) {
	for _, link := range []direction{{clientsIP, m.ip}, {m.ip, clientsIP}} {
		l.network.Change(link.from, link.to, func(link *simnet.Link) { link.Delay += by })
	}
}
