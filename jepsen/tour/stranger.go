package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// oldDir is where the copy of a lost directory is kept.
func oldDir(dir string) string { return filepath.Join(dir, "old") }

// strangers has nodes turn up that have nothing to do with the cluster, though they
// once had, or are meant to.
func (t *tour) strangers(ctx context.Context) {
	t.returnOld(ctx)
	t.visit(ctx)
}

// returnOld starts a node of the cluster that was given up, on the directory that it
// had then.
func (t *tour) returnOld(ctx context.Context) {
	t.old.Dir = oldDir(t.dir)
	t.old.Flags = t.comingTo(t.old)
	t.say("   %s turns up again with the data that it had", t.old.ID)
	t.watchQuiet(ctx, t.old.Start)
	t.awaitReason(ctx, t.old, "belongs to cluster")
	refusesReads(ctx, t.old)
	t.refusesJoin(ctx, t.old)
}

// comingTo are the flags of a node that takes the members for its peers.
func (t *tour) comingTo(n *localcluster.Node) []string {
	return []string{"--peers", localcluster.Peers(slices.Concat(t.cluster.Nodes, []*localcluster.Node{n})...)}
}

// visit has the node of another cluster come with peers of this one.
func (t *tour) visit(ctx context.Context) {
	visitor := must.Get(t.cluster.Add("visitor"))
	t.cluster.Drop(visitor)
	must.Do(errors.Join(visitor.Start(), visitor.AwaitReady(ctx), visitor.Stop()))
	visitor.Flags = t.comingTo(visitor)
	t.say("   %s comes from a cluster of its own", visitor.ID)
	t.watchQuiet(ctx, visitor.Start)
	t.refusesJoin(ctx, visitor)
}

// refusesJoin checks that a node cannot be added, and that it is said why.
func (t *tour) refusesJoin(ctx context.Context, n *localcluster.Node) {
	err := must.Try(func() { t.verb(ctx, "cluster", "join", n.ID+"="+n.RaftAddr) })
	must.Hold(err != nil, "node %s of another cluster may join", n.ID)
	must.Hold(strings.Contains(err.Error(), "belongs to cluster"),
		"node %s of another cluster may not join, for another reason: %w", n.ID, err)
	t.say("     %v", err)
	t.await(ctx, "only members to be members", func(s api.ClusterStatusResponse) bool {
		return len(s.Members) == len(t.cluster.Nodes)
	})
}
