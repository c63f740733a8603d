package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

func (t *tour) three(ctx context.Context) {
	t.join(ctx, "n2")
	t.join(ctx, "n3")
}

// five adds two nodes at the same time.
func (t *tour) five(ctx context.Context) { t.join(ctx, "n4", "n5") }

// join starts new nodes, adds them to the cluster, and waits until they vote.
func (t *tour) join(ctx context.Context, ids ...string) {
	var added []*localcluster.Node
	unknown := map[string]string{}
	members := slices.Clone(t.cluster.Nodes)
	for _, id := range ids {
		n := must.Get(t.cluster.Add(id))
		n.Flags = []string{"--peers", localcluster.Peers(slices.Concat(members, []*localcluster.Node{n})...)}
		must.Do(n.Start())
		added, unknown[id] = append(added, n), ""
	}
	for _, n := range added {
		t.awaitReason(ctx, n, fmt.Sprintf("is not a member yet: run cpnode cluster join %s=%s", n.ID, n.RaftAddr))
		t.verb(ctx, "cluster", "join", n.ID+"="+n.RaftAddr)
	}
	t.awaitNew(ctx, unknown)
	t.direct()
}

// remove takes the leader out, and a follower that is down and hears of it later.
// They are no trouble then, nor when they are started again.
func (t *tour) remove(ctx context.Context) {
	leader, followers := t.roles(ctx)
	t.removeOne(ctx, leader)
	t.awaitRemoved(ctx, leader)
	down := followers[0]
	must.Do(down.Stop())
	t.say("   %s is down", down.ID)
	t.removeOne(ctx, down)
	t.say("   the removed nodes are started again")
	t.watchQuiet(ctx, func() error { return errors.Join(down.Start(), leader.Stop(), leader.Start()) })
	t.awaitRemoved(ctx, leader)
	t.awaitRemoved(ctx, down)
}

func (t *tour) removeOne(ctx context.Context, n *localcluster.Node) {
	t.verb(ctx, "cluster", "remove", n.ID, "--yes")
	t.cluster.Drop(n)
	t.direct()
	t.awaitVoters(ctx)
}

func (t *tour) awaitRemoved(ctx context.Context, n *localcluster.Node) {
	t.awaitReason(ctx, n, "was removed from the cluster")
	refusesReads(ctx, n)
}

// roles is who leads, and who does not.
func (t *tour) roles(ctx context.Context) (leader *localcluster.Node, followers []*localcluster.Node) {
	s := t.status(ctx)
	leader = t.cluster.Node(s.LeaderID)
	must.Hold(leader != nil, "%q leads, which is none of the nodes", s.LeaderID)
	return leader, t.cluster.Others(leader)
}

// moveOne gives a follower other addresses, which it alone is told.
func (t *tour) moveOne(ctx context.Context) {
	_, followers := t.roles(ctx)
	n := followers[0]
	must.Do(errors.Join(n.Stop(), n.Move()))
	n.Flags = []string{"--peers", localcluster.Peers(t.cluster.Nodes...)}
	t.say("   %s goes on at %s", n.ID, n.RaftAddr)
	must.Do(n.Start())
	t.awaitVoters(ctx)
}

// moveAll gives all nodes other addresses while none of them runs.
func (t *tour) moveAll(ctx context.Context) {
	must.Do(t.cluster.Stop())
	for _, n := range t.cluster.Nodes {
		must.Do(n.Move())
	}
	for _, n := range t.cluster.Nodes {
		n.Flags = []string{"--peers", localcluster.Peers(t.cluster.Nodes...)}
	}
	t.direct()
	t.say("   they go on at %s", localcluster.Peers(t.cluster.Nodes...))
	must.Do(t.cluster.Start(ctx))
	t.awaitVoters(ctx)
}
