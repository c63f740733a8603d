package sim

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// erraticIP is the machine of the clients whose requests and responses go astray all the time.
var erraticIP = netip.MustParseAddr("127.0.1.2")

// erraticChance is that of a request or a response of those clients to break its connection.
const erraticChance = 0.03

// balancerAddr leads to any broker that runs.
const balancerAddr = "127.0.2.1:9092"

// mixedLoad is the clients of a short seed, and the mirror beside them.
type mixedLoad struct {
	*run
	clients         *mix.Mix
	steady, erratic hostnet.Network
	drills          []*drills
	mirror          *mirror   // nil unless the seed has one
	publishing      *glueLoad // likewise
	backups         *backups  // likewise
	// hasLostTableFile means that the clients have deleted one on purpose.
	hasLostTableFile atomic.Bool
}

func (l *mixedLoad) start(ctx context.Context) {
	l.upgrade(ctx)
	l.steady = balanced{l.network.Start(clientsIP), l.cluster}
	l.erratic = balanced{l.network.Start(erraticIP), l.cluster}
	for _, m := range l.allMachines() {
		l.network.Change(erraticIP, m.ip, func(link *simnet.Link) { link.Strays = erraticChance })
		l.network.Change(m.ip, erraticIP, func(link *simnet.Link) { link.Breaks = erraticChance })
	}
	l.drills = []*drills{l.startDrills(ctx, l.bucket)}
	if l.scenario.Mix.Has(mix.Mirror) {
		l.mirror = l.startMirror(ctx)
		l.drills = append(l.drills, l.startDrills(ctx, l.mirror.target))
	}
	l.clients = mix.New(l.scenario.Mix, observer{l.cluster})
	if l.scenario.Mix.Has(mix.Glue) {
		l.publishing = l.startGlue(ctx)
	}
	l.clients.Start(ctx, l.site())
	if l.scenario.Mix.Has(mix.Backups) {
		l.backups = l.startBackups(ctx)
	}
}

func (l *mixedLoad) site() mix.Site {
	site := mix.Site{Network: l.steady, Erratic: l.erratic, Objects: l.nodes[0].bucket.Load().Bucket().Objects(), Dir: l.dir}
	machines := l.inUse()
	for _, m := range machines {
		site.Brokers = append(site.Brokers, kafka.Broker{Node: m.name, Addr: m.addr(kafkaPort), Zone: m.zone})
	}
	site.HasLeft = func(i int) bool { return machines[i].retired.Load() && machines[i].running() == nil }
	for _, n := range l.nodes {
		site.Endpoints = append(site.Endpoints, "http://"+n.addr(httpPort))
		site.Registries = append(site.Registries, "http://"+n.addr(registryPort))
	}
	site.View = func(fn func(*store.ReadTx) error) error {
		return must.Try(func() {
			l.atLeader(context.Background(), func(ctx context.Context, leader *process) { must.Do(leader.view(ctx, fn)) })
		})
	}
	site.ExpectDamage = func() {
		l.hasLostTableFile.Store(true)
		l.stopDrills()
	}
	return site
}

func (l *mixedLoad) finish(ctx context.Context) {
	defer l.abandon()
	plan := l.scenario.Mix
	l.clients.Finish()
	if l.hasFailed() {
		return
	}
	l.checkObjects(ctx, l.bucket.WasDeleted)
	if l.backups != nil {
		l.backups.finish(ctx)
	}
	if l.publishing != nil {
		l.publishing.checker.awaitConvergence(ctx)
		l.publishing.drill(ctx)
	}
	if plan.Has(mix.CleanShutdown) {
		l.shutDownCleanly(ctx)
	}
	switch {
	case l.hasFailed():
	case plan.Has(mix.Restore):
		l.restore(ctx)
		l.awaitGlue(ctx)
	case plan.Has(mix.Damage) && !l.hasLostTableFile.Load():
		l.stopGlue() // its checker would find the files that are now lost on purpose
		l.damageAndRepair(ctx)
	case l.mirror != nil:
		l.awaitCopy(ctx, l.mirror.target)
	}
	if plan.Has(mix.GiveUp) && !l.hasFailed() {
		l.loseAndGiveUp(ctx)
	}
	if l.hasFailed() {
		return
	}
	checkNoneRecreated := l.raceRepairWithDeletion(ctx)
	// Only a bound on dead bytes has orphans deleted within a day, and it spares those of a former cluster.
	deleted := l.clients.DeleteAll(ctx, l.site(), plan.Has(mix.Reclaiming) && !plan.Has(mix.Restore))
	checkNoneRecreated()
	l.awaitGlue(ctx)
	if l.mirror != nil {
		l.mirror.awaitSweep(ctx, deleted)
	}
	if plan.Has(mix.Rollback) && !l.hasFailed() {
		l.rollBack(ctx)
	}
}

func (l *mixedLoad) abandon() {
	if l.clients != nil {
		l.clients.Stop()
	}
	l.stopDrills()
	l.stopGlue()
	if l.backups != nil {
		l.backups.stop()
	}
	if l.mirror != nil {
		l.mirror.stop()
	}
}

func (l *mixedLoad) awaitGlue(ctx context.Context) {
	if l.publishing != nil && !l.hasFailed() {
		l.publishing.checker.awaitConvergence(ctx)
	}
}

func (l *mixedLoad) stopGlue() {
	if l.publishing != nil {
		l.publishing.stop()
	}
}

func (l *mixedLoad) stopDrills() {
	for _, d := range l.drills {
		d.stop()
	}
}

// judge has nothing to add, since the clients check what they see.
func (*mixedLoad) judge([]*history.Record) (*checker.Verdict, error) { return &checker.Verdict{}, nil }

// observer implements mix.Observer.
type observer struct{ *cluster }

func (o observer) Fail(format string, args ...any) { o.fail(format, args...) }
func (o observer) Reach(s mix.Situation)           { o.reach(string(s)) }

// balanced is the network of a client, on which balancerAddr exists.
type balanced struct {
	hostnet.Network
	cluster *cluster
}

// Dial chooses among the brokers that are ready, as a load balancer with health checks does.
func (b balanced) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if addr != balancerAddr {
		return b.Network.Dial(ctx, addr)
	}
	var ready []*machine
	for _, m := range b.cluster.inUse() {
		if must.Try(m.ready) == nil {
			ready = append(ready, m)
		}
	}
	if len(ready) == 0 {
		ready = b.cluster.nodes
	}
	return b.Network.Dial(ctx, ready[int(b.cluster.chance()*float64(len(ready)))].addr(kafkaPort))
}
