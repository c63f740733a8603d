package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/must"
)

// mixNodes gives all nodes but the first the earlier release, if there is one.
func (r *running) mixNodes() {
	if r.old == "" {
		return
	}
	for _, n := range r.cluster.Nodes[1:] {
		n.Binary = r.old
		clear(n.Env) // a release has no hooks for faults, so it dials the other nodes without a proxy
	}
}

// possible leaves out the partitions of nodes while some have no proxies.
func (r *running) possible(nodeFaults string) string {
	if !slices.ContainsFunc(r.cluster.Nodes, func(n *localcluster.Node) bool { return n.Binary == r.old }) {
		return nodeFaults
	}
	return strings.Join(slices.DeleteFunc(strings.Split(nodeFaults, ","), func(kind string) bool { return kind == "cut" }), ",")
}

// chooseRelease decides what a broker runs from its next start on.
func (f *fleet) chooseRelease(b *localcluster.Node) {
	b.Binary = f.run.path(checker.BinaryFile)
	if f.run.old != "" && f.run.random.IntN(2) == 0 {
		b.Binary = f.run.old
		f.startedOld++
	}
}

// upgradeNodes replaces the nodes of the earlier release, if any are left, and raises the feature level. That says
// nothing of brokers, so old ones go on.
func (r *running) upgradeNodes(ctx context.Context) {
	upgraded := 0
	for _, n := range r.cluster.Nodes {
		if n.Binary != r.old {
			continue
		}
		r.fleet.note("node upgraded", n, func() {
			must.Do(n.Stop())
			n.Binary = r.path(checker.BinaryFile)
			must.Do(r.cluster.Network.Connect(r.cluster))
			must.Do(n.Start())
			must.Do(r.cluster.AwaitReady(ctx))
		})
		upgraded++
	}
	if upgraded == 0 {
		return
	}
	must.Await(ctx, "the feature level to be raised", func() bool {
		_, err := r.control.ClusterUpgrade(ctx, &api.ClusterUpgradeRequest{Level: ops.FeatureLevel})
		return err == nil
	})
	fmt.Fprintf(r.out, "%d nodes upgraded, and the feature level is %d\n", upgraded, ops.FeatureLevel)
}
