package groups

import (
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/groups/verify"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

type step func(*round, context.Context)

// settled is one of this workload's own faults, after which the group must settle.
func settled(name string, inject step) runner.Fault {
	return runner.Own(name, func(r *round, ctx context.Context) {
		inject(r, ctx)
		r.settle(ctx)
	})
}

var (
	kinds  = []kind{byName, byExpression, static, eager, cooperative}
	orders = []order{leave, die, stall, restart}
)

// The size between which churn keeps the group.
const fewest, most = 4, 9

// present returns the members that are wanted.
func (r *round) present(wanted func(kind) bool) (members []*member) {
	r.locked(func() { members = slices.Clone(r.members) })
	return slices.DeleteFunc(members, func(m *member) bool { return !wanted(m.kind) })
}

func anyKind(kind) bool    { return true }
func isModern(k kind) bool { return !k.classic() }

// amidChurn runs a step while members join, leave, stall and die. It ends when those that died have timed out.
func amidChurn(fault step) step {
	return func(r *round, ctx context.Context) {
		churning, stop := context.WithCancel(ctx)
		var done sync.WaitGroup
		done.Go(func() {
			for sleep.For(churning, rand.N(time.Second)) == nil {
				if members := r.present(anyKind); len(members) <= fewest+rand.N(most-fewest) {
					r.join(ctx, kinds[rand.N(len(kinds))])
				} else {
					members[rand.N(len(members))].tell(orders[rand.N(len(orders))])
				}
			}
		})
		defer done.Wait()
		defer stop()
		fault(r, ctx)
		stop()
		must.Sleep(ctx, session)
	}
}

// Meet implements runner.Target.
func (r *round) Meet(ctx context.Context, fault string) {
	amidChurn(func(r *round, ctx context.Context) { r.Inject(ctx, fault) })(r, ctx)
	r.settle(ctx)
}

func (r *round) coordinator(ctx context.Context) (at *localcluster.Node) {
	must.Retry(ctx, "a coordinator", func() {
		client := r.connect()
		defer client.Close()
		found := kadm.NewClient(client).FindGroupCoordinators(ctx, r.name)[r.name]
		must.Do(found.Err)
		addr := net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port)))
		at = r.Nodes[slices.IndexFunc(r.Nodes, func(n *localcluster.Node) bool { return n.KafkaAddr == addr })]
	})
	return at
}

// killCoordinator leaves it dead for a while, so that the group goes to another broker or comes back to this one.
func (r *round) killCoordinator(ctx context.Context) {
	n := r.coordinator(ctx)
	n.Kill()
	must.Sleep(ctx, time.Duration(r.Random.Int64N(int64(2*brokerSession))))
	must.Do(r.Cluster.Start(ctx))
}

// cutCoordinator cuts it off from the other nodes, though not from its clients.
func (r *round) cutCoordinator(ctx context.Context) {
	defer cluster.Links(r.Cluster).Heal()
	cluster.CutOff(r.Cluster, r.coordinator(ctx), true, true)
	must.Sleep(ctx, brokerSession+2*session)
}

// quietKill kills the coordinator of a group in which nothing else happens.
func (r *round) quietKill(ctx context.Context) {
	r.ensure(ctx, isModern, byName)
	r.settle(ctx)
	must.Sleep(ctx, session) // a member that died without partitions has gone
	before := r.settle(ctx)
	var granted int
	r.locked(func() { granted = r.counts[grants] })
	r.killCoordinator(ctx)
	after := r.settle(ctx)
	r.locked(func() {
		if !maps.Equal(before, after) || r.counts[grants] != granted {
			r.history.Seen.Add(verify.NeedlessMove, "%d grants, from %v to %v", r.counts[grants]-granted, before, after)
		}
	})
}

// ensure starts a member unless one that is wanted is there.
func (r *round) ensure(ctx context.Context, wanted func(kind) bool, k kind) {
	if len(r.present(wanted)) == 0 {
		r.join(ctx, k)
	}
}

func (r *round) dismiss(ctx context.Context, members ...*member) {
	for _, m := range members {
		must.Await(ctx, m.name+" to leave", func() bool {
			m.tell(leave)
			select {
			case <-m.done:
				return true
			default:
				return false
			}
		})
	}
}

// lateWrites has the first tries of some writes arrive after their repeats and after later writes. The next coordinator
// shows what is stored.
func (r *round) lateWrites(ctx context.Context) {
	const late = 2 * session
	n := r.coordinator(ctx)
	must.Do(cluster.Delay(n, cluster.Delays{GroupLate: late}))
	began, guest := time.Now(), r.join(ctx, byName)
	r.settle(ctx)
	must.Do(cluster.Delay(n, cluster.Delays{}))
	took := time.Since(began)
	r.dismiss(ctx, guest)
	r.settle(ctx)
	must.Sleep(ctx, time.Until(began.Add(took+late-session)))
	r.quietKill(ctx)
}

// heldWrite kills the coordinator while its writes wait, so that members know only what is stored.
func (r *round) heldWrite(ctx context.Context) {
	r.ensure(ctx, isModern, byName)
	r.settle(ctx)
	n := r.coordinator(ctx)
	must.Do(cluster.Delay(n, cluster.Delays{GroupWrite: time.Minute}))
	r.join(ctx, byName)
	must.Sleep(ctx, session/2-interval)
	n.Kill()
	must.Do(cluster.Delay(n, cluster.Delays{}))
	must.Do(r.Cluster.Start(ctx))
}

// convert makes the group classic, and injects a fault while a new member converts it again.
func convert(fault step) step {
	return func(r *round, ctx context.Context) {
		r.ensure(ctx, func(k kind) bool { return k == eager }, eager)
		r.ensure(ctx, func(k kind) bool { return k == cooperative }, cooperative)
		r.dismiss(ctx, r.present(isModern)...)
		must.Retry(ctx, "a classic group", func() {
			client := r.connect()
			defer client.Close()
			d := must.Get(kadm.NewClient(client).DescribeGroups(ctx, r.name))[r.name]
			must.Hold(d.State == "Stable", "it is %q: %v", d.State, d.Err)
		})
		r.settle(ctx)
		r.join(ctx, byOneName) // its partitions must come from classic members; the others can make do with the second topic
		r.join(ctx, byExpression)
		r.join(ctx, static)
		must.Sleep(ctx, time.Duration(r.Random.Int64N(int64(interval)))>>r.Random.IntN(6))
		fault(r, ctx)
	}
}
