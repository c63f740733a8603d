package nemesis

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	followerChance = 0.2 // a follower is hit instead of the leader
	secondChance   = 0.2 // another node is paused meanwhile: no majority is left
	isolateChance  = 0.2 // all followers are paused instead of one node
	allChance      = 0.1 // all nodes are killed instead of one
)

// act is something done to one node for a while; meanwhile is called in the middle.
type act func(ctx context.Context, node *localcluster.Node, length time.Duration, meanwhile func())

// kill kills one node, mostly the leader, or all at once, and starts them again.
func (n *Nemesis) kill(ctx context.Context, f *Fault, leader *localcluster.Node) {
	if n.Random.Float64() < allChance {
		n.killAll(ctx, f)
		return
	}
	n.hit(ctx, f, leader, "kill ", killFor, downFor)
}

func (n *Nemesis) killAll(ctx context.Context, f *Fault) {
	f.Kind, f.Nodes = "kill all", localcluster.IDs(n.Cluster.Nodes)
	for _, node := range n.Cluster.Nodes {
		node.Kill()
	}
	must.Sleep(ctx, downFor.choose(n.Random))
	for _, node := range n.Cluster.Nodes {
		must.Do(node.Start())
	}
}

// pause stops one node, mostly the leader, or all followers, for a while.
func (n *Nemesis) pause(ctx context.Context, f *Fault, leader *localcluster.Node) {
	if n.Random.Float64() < isolateChance {
		n.pauseFollowers(ctx, f, leader)
		return
	}
	n.hit(ctx, f, leader, "pause ", holdFor, pauseFor)
}

// hit does something to one node, mostly the leader, and maybe pauses another one
// meanwhile.
func (n *Nemesis) hit(ctx context.Context, f *Fault, leader *localcluster.Node, name string, do act, length bounds) {
	victim := leader
	if n.Random.Float64() < followerChance {
		victim = n.other(leader)
	}
	f.Kind, f.Nodes = name+role(victim, leader), []string{victim.ID}
	meanwhile := func() {}
	if n.Random.Float64() < secondChance {
		second := n.other(victim)
		f.Kind, f.Nodes = f.Kind+", pause another", append(f.Nodes, second.ID)
		meanwhile = func() { n.second(ctx, second) }
	}
	do(ctx, victim, length.choose(n.Random), meanwhile)
}

// pauseFollowers pauses all but the leader for longer than it goes on without them:
// what it logged alone meanwhile has an effect after all when it is elected again.
func (n *Nemesis) pauseFollowers(ctx context.Context, f *Fault, leader *localcluster.Node) {
	followers := n.Cluster.Others(leader)
	f.Kind, f.Nodes = "pause all followers", localcluster.IDs(followers)
	for _, node := range followers {
		must.Do(node.Pause())
	}
	must.Sleep(ctx, isolateFor.choose(n.Random))
	for _, node := range followers {
		must.Do(node.Resume())
	}
}

// killFor is an act: the node is down for so long.
func killFor(ctx context.Context, node *localcluster.Node, down time.Duration, meanwhile func()) {
	node.Kill()
	meanwhile()
	must.Sleep(ctx, down)
	must.Do(node.Start())
}

// holdFor is an act: the node does nothing for so long.
func holdFor(ctx context.Context, node *localcluster.Node, length time.Duration, meanwhile func()) {
	must.Do(node.Pause())
	meanwhile()
	must.Sleep(ctx, length)
	must.Do(node.Resume())
}

// second pauses another node for a moment, a moment later.
func (n *Nemesis) second(ctx context.Context, node *localcluster.Node) {
	must.Sleep(ctx, secondAfter.choose(n.Random))
	holdFor(ctx, node, secondPauseFor.choose(n.Random), func() {})
}

// restartAll stops and starts one node after the other, the leader when its turn comes,
// each when the one before is ready: what an operator does for a new configuration.
func (n *Nemesis) restartAll(ctx context.Context, f *Fault, _ *localcluster.Node) {
	f.Kind = "rolling restart"
	n.rollOver(ctx, f)
}

func (n *Nemesis) rollOver(ctx context.Context, f *Fault) {
	for _, node := range n.Cluster.Nodes {
		f.Nodes = append(f.Nodes, node.ID)
		restart(ctx, node)
	}
}

// restart ends a node as an operator does, and waits until it is back.
func restart(ctx context.Context, node *localcluster.Node) {
	must.Do(node.Stop())
	must.Do(node.Start())
	must.Do(node.AwaitReady(ctx))
}
