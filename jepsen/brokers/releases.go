package brokers

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// mixNodes gives all nodes but the first the earlier release, if there is one.
func (r *running) mixNodes() {
	if r.Options.Old == "" {
		return
	}
	for _, n := range r.Nodes[1:] {
		n.Binary = r.Options.Old
		clear(n.Env) // a release has no hooks for faults, so it dials the other nodes without a proxy
	}
}

// withoutHooks are the faults that nodes of an earlier release can meet.
var withoutHooks = []string{"kill", "pause", "transfer", "restart"}

// possible returns the fault, or another one while some nodes run the earlier release and cannot meet it.
func (r *running) possible(fault string) string {
	mixed := slices.ContainsFunc(r.Nodes, func(n *localcluster.Node) bool { return n.Binary == r.Options.Old })
	if !mixed || slices.Contains(withoutHooks, fault) {
		return fault
	}
	r.Say("  not while nodes run the earlier release")
	return withoutHooks[r.Random.IntN(len(withoutHooks))]
}

// chooseRelease decides what a broker runs from its next start on.
func (f *fleet) chooseRelease(b *localcluster.Node) {
	b.Binary = f.run.Binary()
	if f.run.Options.Old != "" && !f.isUpgraded && f.run.Random.IntN(2) == 0 {
		b.Binary = f.run.Options.Old
		f.startedOld++
	}
}

// upgradeBrokers replaces the running brokers of the earlier release, one at a time.
func (f *fleet) upgradeBrokers(ctx context.Context) {
	f.isUpgraded = true
	for _, b := range slices.Clone(f.up) {
		if b.Binary == f.run.Options.Old {
			f.end(ctx, b)
			f.start(b)
			f.awaitReady(ctx)
		}
	}
}

// upgradeNodes replaces the nodes of the earlier release, if any are left. It then replaces the brokers of that release, which
// cannot serve at the new feature level, and raises the level.
func (r *running) upgradeNodes(ctx context.Context) {
	upgraded := 0
	for _, n := range r.Nodes {
		if n.Binary != r.Options.Old {
			continue
		}
		r.fleet.note("node upgraded", n, func() {
			must.Do(n.Stop())
			n.Binary = r.Binary()
			cluster.AllowHangs(n)
			must.Do(r.Cluster.Network.Connect(r.Cluster))
			must.Do(n.Start())
			must.Do(r.Cluster.AwaitReady(ctx))
		})
		upgraded++
	}
	if upgraded == 0 {
		return
	}
	r.fleet.upgradeBrokers(ctx)
	must.Await(ctx, "the feature level to be raised", func() bool {
		_, err := r.Control.ClusterUpgrade(ctx, &api.ClusterUpgradeRequest{Level: ops.FeatureLevel})
		return err == nil
	})
	fmt.Fprintf(r.Out, "%d nodes upgraded, and the feature level is %d\n", upgraded, ops.FeatureLevel)
}
