package progress

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// What is promised when one process is sick.
var (
	withoutBucket = verify.Expectation{Reaction: verify.Withdraws, Alerts: []verify.Alert{lostBucket}, Cause: `(the|object) store`}
	withoutDisk   = verify.Expectation{Reaction: verify.Withdraws, Alerts: []verify.Alert{staleState}, Cause: `stale|behind|disk`}
	withoutPeers  = verify.Expectation{
		Reaction: verify.Withdraws, Alerts: []verify.Alert{unreachable, staleState}, Cause: `reach|respond|stale|behind`,
	}
	slowed    = verify.Expectation{Reaction: verify.NothingMoves, Alerts: []verify.Alert{slowStore}, Cause: `slow`}
	throttled = verify.Expectation{Reaction: verify.NothingMoves, Alerts: []verify.Alert{throttlingStore}, Cause: `throttl`}
	// New connections work, so clients need not move.
	silenced = verify.Expectation{Reaction: verify.MayWithdraw, Alerts: []verify.Alert{silentStore}, Cause: `silent`}
)

// sicknesses each meet a follower and the leader.
var sicknesses = []struct {
	nemesis.Sickness
	want verify.Expectation
}{
	{nemesis.FailingBucket, withoutBucket},
	{nemesis.RefusedBucket, withoutBucket},
	{nemesis.BlackholeBucket, withoutBucket},
	{nemesis.SlowBucket, slowed},
	{nemesis.ThrottledBucket, throttled},
	{nemesis.SilentBucket, silenced},
	{nemesis.Killed, verify.Expectation{Reaction: verify.Withdraws, Crash: true, Killed: true}},
	{nemesis.HungDisk, withoutDisk},
	{nemesis.DropsOutgoing, withoutPeers},
	{nemesis.DropsIncoming, withoutPeers},
}

func faults() (all []runner.Fault) {
	for _, s := range sicknesses {
		all = append(all,
			sicken(s.Name+"-follower", s.Sickness, (*running).follower, s.want),
			sicken(s.Name+"-leader", s.Sickness, (*running).leader, s.want),
		)
	}
	nobodyHasIt := verify.Expectation{Reaction: verify.NothingMoves, NoHealthyBucket: true, NoArchive: true}
	nobodyReads := verify.Expectation{Reaction: verify.NothingMoves, NoHealthyBucket: true}
	return append(all,
		sicken("failing-bucket-all", nemesis.FailingBucket, (*running).allNodes, nobodyHasIt),
		sicken("flaky-bucket-all", nemesis.FlakyBucket, (*running).allNodes, nobodyHasIt),
		sicken("unreadable-bucket-all", nemesis.UnreadableBucket, (*running).allNodes, nobodyReads),
		sicken("throttled-bucket-all", nemesis.ThrottledBucket, (*running).allNodes, verify.Expectation{Reaction: verify.NothingMoves}),
		own("failing-bucket-diskless", (*running).failDiskless).Needing(nemesis.Doors),
		own("drops-to-clients", (*running).dropToClients).Needing(nemesis.DropsOutgoing.Needs),
		own("overload", (*running).overload).AtEnd(),
	)
}

// own is a fault that fills in and plays an episode of its name.
func own(name string, play func(*running, context.Context, *verify.Episode)) runner.Fault {
	return runner.Own(name, func(r *running, ctx context.Context) { play(r, ctx, &verify.Episode{Name: name}) })
}

func sicken(
	name string, s nemesis.Sickness, victims func(*running, context.Context) []*localcluster.Node, want verify.Expectation,
) runner.Fault {
	return own(name, func(r *running, ctx context.Context, e *verify.Episode) {
		e.Want = want
		r.playSickness(ctx, e, s, victims(r, ctx))
	}).Needing(s.Needs)
}

func (r *running) playSickness(ctx context.Context, e *verify.Episode, s nemesis.Sickness, victims []*localcluster.Node) {
	e.Victims = localcluster.IDs(victims)
	hold := func() { r.hold(ctx, e, faultLength) }
	if e.Want.Crash {
		hold = func() {
			accept := r.links.Refuse(clientSide, victims[0].ID)
			r.hold(ctx, e, crashLength)
			must.Do(accept())
		}
	}
	r.play(ctx, e, func() { r.Sicken(ctx, s, victims, hold) })
}

func (r *running) leader(ctx context.Context) []*localcluster.Node {
	return []*localcluster.Node{must.Get(r.Cluster.Leader(ctx))}
}

func (r *running) follower(ctx context.Context) []*localcluster.Node {
	return []*localcluster.Node{r.RestedFollower(ctx)}
}

func (r *running) allNodes(context.Context) []*localcluster.Node { return r.Nodes }

// failDiskless has a broker without disks join, lose the bucket, return and leave.
func (r *running) failDiskless(ctx context.Context, e *verify.Episode) {
	const name = "diskless"
	if r.diskless == nil {
		r.diskless = must.Get(r.Cluster.AddBroker(name, slices.Concat(r.StoreFlags, []string{"--name", name})...))
		r.OpenDoor(r.diskless)
		r.equipBroker(r.diskless, name)
	}
	r.brokers = append(slices.Clone(r.Nodes), r.diskless)
	must.Do(r.diskless.Start())
	e.Want = withoutBucket
	r.playSickness(ctx, e, nemesis.FailingBucket, []*localcluster.Node{r.diskless})
	must.Do(r.diskless.Stop())
	r.brokers = r.Nodes
}

// dropToClients drops what a follower sends to its clients too, so it cannot tell them to go elsewhere.
func (r *running) dropToClients(ctx context.Context, e *verify.Episode) {
	victims := r.follower(ctx)
	e.Victims = localcluster.IDs(victims)
	e.Want = withoutPeers
	e.Want.ClientsCutOff = true
	r.play(ctx, e, func() {
		r.Sicken(ctx, nemesis.DropsOutgoing, victims, func() {
			r.links.Cut(victims[0].ID, clientSide)
			defer r.links.Heal()
			r.hold(ctx, e, faultLength)
		})
	})
}
