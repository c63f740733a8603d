package nemesis

import (
	"context"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// cuts are what can be wrong with a network, each until it heals.
var cuts = []struct {
	kind string
	make func(n *Nemesis, leader, other *localcluster.Node) []*localcluster.Node
}{
	{"cut leader off", func(n *Nemesis, leader, _ *localcluster.Node) []*localcluster.Node {
		return n.cutOff(leader, true, true)
	}},
	{"cut follower off", func(n *Nemesis, _, other *localcluster.Node) []*localcluster.Node { return n.cutOff(other, true, true) }},
	{"one way: nobody hears the leader", func(n *Nemesis, leader, _ *localcluster.Node) []*localcluster.Node {
		return n.cutOff(leader, true, false)
	}},
	{"one way: the leader hears nobody", func(n *Nemesis, leader, _ *localcluster.Node) []*localcluster.Node {
		return n.cutOff(leader, false, true)
	}},
	{"one way: nobody hears a follower", func(n *Nemesis, _, other *localcluster.Node) []*localcluster.Node {
		return n.cutOff(other, true, false)
	}},
	{"partial: leader and a follower apart", func(n *Nemesis, leader, other *localcluster.Node) []*localcluster.Node {
		return n.cutLink(leader, other)
	}},
	{"partial: two followers apart", func(n *Nemesis, leader, other *localcluster.Node) []*localcluster.Node {
		for _, third := range n.Cluster.Nodes {
			if third != leader && third != other {
				return n.cutLink(other, third)
			}
		}
		return nil
	}},
	{"all apart", func(n *Nemesis, _, _ *localcluster.Node) []*localcluster.Node {
		for _, node := range n.Cluster.Nodes {
			n.cutOff(node, true, true)
		}
		return n.Cluster.Nodes
	}},
	{"slow links", func(n *Nemesis, _, _ *localcluster.Node) []*localcluster.Node { return n.slowLinks() }},
}

// cut makes one cut, and heals it.
func (n *Nemesis) cut(ctx context.Context, f *Fault, leader *localcluster.Node) {
	n.breakLinks(f, leader)
	defer cluster.Links(n.Cluster).Heal()
	must.Sleep(ctx, cutFor.choose(n.Random))
}

func (n *Nemesis) breakLinks(f *Fault, leader *localcluster.Node) {
	c := cuts[n.Random.IntN(len(cuts))]
	f.Kind, f.Nodes = c.kind, localcluster.IDs(c.make(n, leader, n.other(leader)))
}

// mix kills, pauses or hands over while the network is cut.
func (n *Nemesis) mix(ctx context.Context, f *Fault, leader *localcluster.Node) {
	n.breakLinks(f, leader)
	defer cluster.Links(n.Cluster).Heal()
	must.Sleep(ctx, secondAfter.choose(n.Random))
	second := Fault{}
	do := []func(*Nemesis, context.Context, *Fault, *localcluster.Node){(*Nemesis).kill, (*Nemesis).pause}[n.Random.IntN(2)]
	err := must.Try(func() { do(n, ctx, &second, leader) })
	f.Note, f.Kind, f.Nodes = f.Kind+", meanwhile "+second.Kind, "mix", append(f.Nodes, second.Nodes...)
	must.Do(err)
}

// cutOff cuts one node off from all others: what it sends, what it is sent, or both.
func (n *Nemesis) cutOff(node *localcluster.Node, sends, hears bool) []*localcluster.Node {
	cluster.CutOff(n.Cluster, node, sends, hears)
	return []*localcluster.Node{node}
}

func (n *Nemesis) cutLink(a, b *localcluster.Node) []*localcluster.Node {
	cluster.Links(n.Cluster).Cut(a.ID, b.ID)
	cluster.Links(n.Cluster).Cut(b.ID, a.ID)
	return []*localcluster.Node{a, b}
}

// slowLinks slows every direction between any two nodes, each by another time.
func (n *Nemesis) slowLinks() []*localcluster.Node {
	for _, from := range n.Cluster.Nodes {
		for _, to := range n.Cluster.Others(from) {
			cluster.Links(n.Cluster).Slow(from.ID, to.ID, linkDelay.choose(n.Random))
		}
	}
	return n.Cluster.Nodes
}
