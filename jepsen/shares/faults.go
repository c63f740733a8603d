package shares

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

type step func(*round, context.Context)

// settled is one of this workload's own faults, after which every partition must deliver.
func settled(name string, inject step) runner.Fault {
	return runner.Own(name, func(r *round, ctx context.Context) {
		inject(r, ctx)
		r.settle(ctx)
	})
}

// Meet implements runner.Target.
func (r *round) Meet(ctx context.Context, fault string) {
	r.Inject(ctx, fault)
	r.settle(ctx)
}

// at is a step that does something to the broker that find chooses.
func at(find func(*round, context.Context) *localcluster.Node, do func(*round, context.Context, *localcluster.Node)) step {
	return func(r *round, ctx context.Context) { do(r, ctx, find(r, ctx)) }
}

func (r *round) brokers() []*localcluster.Node { return append(slices.Clone(r.Nodes), r.diskless) }

// anyHolder is any broker, since each holds a partition of the plain topic.
func (r *round) anyHolder(context.Context) *localcluster.Node {
	return r.brokers()[r.Random.IntN(len(r.brokers()))]
}

func (r *round) coordinator(ctx context.Context) (at *localcluster.Node) {
	must.Retry(ctx, "a coordinator", func() {
		client := r.connect()
		defer client.Close()
		found := kadm.NewClient(client).FindGroupCoordinators(ctx, r.name)[r.name]
		must.Do(found.Err)
		addr := net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port)))
		at = r.brokers()[slices.IndexFunc(r.brokers(), func(n *localcluster.Node) bool { return n.KafkaAddr == addr })]
	})
	return at
}

// aroundSession waits for less or for more than a broker's session, so that its partitions stay or move.
func (r *round) aroundSession(ctx context.Context) {
	must.Sleep(ctx, time.Duration(r.Random.Int64N(int64(2*brokerSession))))
}

func (r *round) kill(ctx context.Context, n *localcluster.Node) {
	n.Kill()
	r.aroundSession(ctx)
	r.startAll(ctx)
}

func (r *round) pause(ctx context.Context, n *localcluster.Node) {
	must.Do(n.Pause())
	r.aroundSession(ctx)
	must.Do(n.Resume())
	r.startAll(ctx)
}

// cut cuts a broker off from the nodes, though not from its clients.
func (r *round) cut(ctx context.Context, n *localcluster.Node) {
	defer r.links.Heal()
	defer cluster.Links(r.Cluster).Heal()
	if n != r.diskless {
		cluster.CutOff(r.Cluster, n, true, true)
	}
	for _, other := range r.Nodes {
		if n == r.diskless || n == other {
			r.links.Cut(r.diskless.ID, other.ID)
		}
	}
	must.Sleep(ctx, brokerSession+2*lockDuration)
}

// rejoin has a broker leave and another join, which moves about half of the partitions twice.
func (r *round) rejoin(ctx context.Context) {
	must.Do(r.diskless.Stop())
	r.settle(ctx)
	r.startAll(ctx)
}

// lateWrites has the first tries of the holders' writes arrive after their repeats and after later writes.
func (r *round) lateWrites(ctx context.Context) {
	r.delay(cluster.Delays{ShareLate: time.Second}, r.Nodes...)
	must.Sleep(ctx, 3*time.Second)
	r.delay(cluster.Delays{}, r.Nodes...)
	must.Sleep(ctx, time.Second)
}

// heldWrite kills a holder while its writes wait, so that the next one knows only what was stored.
func (r *round) heldWrite(ctx context.Context) {
	n := r.Nodes[r.Random.IntN(len(r.Nodes))]
	r.delay(cluster.Delays{ShareWrite: time.Minute}, n)
	must.Sleep(ctx, lockDuration*3/4)
	n.Kill()
	r.delay(cluster.Delays{}, n)
	r.startAll(ctx)
}

func (r *round) delay(by cluster.Delays, nodes ...*localcluster.Node) {
	for _, n := range nodes {
		must.Do(cluster.Delay(n, by))
	}
}

// restore loses all disks while records are unfinished. The archive has every write, so nothing that was confirmed may return.
func (r *round) restore(ctx context.Context) {
	r.stopMembers()
	must.Sleep(ctx, time.Second)
	r.stopWriters()
	r.AwaitArchive(ctx)
	r.Restore(ctx, r.equipNodes, cluster.Judged, brokerPace, nodePace)
	r.addDiskless(ctx)
	r.startClients(ctx)
}
