package nemesis

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// upgrade restarts one node after the other with the next release, and raises the
// cluster's feature level. Once that is done it is a rolling restart.
func (n *Nemesis) upgrade(ctx context.Context, f *Fault, leader *localcluster.Node) {
	if n.released {
		n.restartAll(ctx, f, leader)
		return
	}
	f.Kind = "rolling upgrade"
	n.released = true
	must.Do(n.Cluster.Release(n.Next))
	n.rollOver(ctx, f)
	const level = ops.FeatureLevel + 1
	f.Note = fmt.Sprintf("feature level %d", level)
	n.admin(ctx, "the feature level to be raised", func(c *api.Client) {
		must.Get(c.ClusterUpgrade(ctx, &api.ClusterUpgradeRequest{Level: level}))
	})
}

// transfer hands leadership to another node.
func (n *Nemesis) transfer(ctx context.Context, f *Fault, leader *localcluster.Node) {
	to := n.other(leader)
	f.Kind, f.Nodes = "leader transfer", []string{leader.ID, to.ID}
	n.handOver(ctx, to)
}

func (n *Nemesis) handOver(ctx context.Context, to *localcluster.Node) {
	n.admin(ctx, to.ID+" to lead", func(c *api.Client) {
		_, err := c.ClusterTransfer(ctx, &api.ClusterTransferRequest{NodeID: to.ID})
		unless(ctx, c, err, func(s *api.ClusterStatusResponse) bool { return s.LeaderID == to.ID })
	})
}

// unless fails with the error, unless the cluster is as it was to be: an earlier attempt
// was carried out, and its answer lost.
func unless(ctx context.Context, c *api.Client, err error, done func(*api.ClusterStatusResponse) bool) {
	if err != nil && !done(status(ctx, c)) {
		must.Do(err)
	}
}

func status(ctx context.Context, c *api.Client) *api.ClusterStatusResponse {
	return must.Get(c.ClusterStatus(ctx, &api.ClusterStatusRequest{}))
}

// skews of a node's clock: two that are none of the others' business, and two that keep
// it from leading.
var skews = []time.Duration{-3 * time.Second, 3 * time.Second, -time.Hour, 24 * time.Hour}

// skewClock restarts a node with a clock that is off, and hands it the lead if it takes
// it, and restarts it with the right one.
func (n *Nemesis) skewClock(ctx context.Context, f *Fault, leader *localcluster.Node) {
	victim, by := n.any(), skews[n.Random.IntN(len(skews))]
	f.Kind, f.Nodes, f.Note = "clock skew of "+role(victim, leader), []string{victim.ID}, "off by "+by.String()
	cluster.SkewClock(victim, by)
	defer cluster.SkewClock(victim, 0)
	restart(ctx, victim)
	if must.Try(func() { n.offerLead(ctx, victim) }) != nil {
		f.Note += ", did not take the lead"
	}
	must.Sleep(ctx, skewFor.choose(n.Random))
	cluster.SkewClock(victim, 0)
	restart(ctx, victim)
}

// bootWrong ends all nodes, and starts them with one wrong time, which nobody can outvote. It
// is set right before what deletes by time begins.
func (n *Nemesis) bootWrong(ctx context.Context, f *Fault, _ *localcluster.Node) {
	by, length := bootAhead.choose(n.Random), bootWrongFor.choose(n.Random)
	for _, node := range n.Cluster.Nodes {
		cluster.SkewClockFor(node, by, length)
		defer cluster.SkewClock(node, 0)
	}
	n.killAll(ctx, f)
	f.Kind, f.Note = "boot with a wrong time", fmt.Sprintf("%s ahead for %s", by.Round(time.Second), length.Round(time.Millisecond))
	must.Sleep(ctx, length)
}

// offerLead asks once that the node leads, and does not wait long.
func (n *Nemesis) offerLead(ctx context.Context, node *localcluster.Node) {
	client := must.Get(n.Cluster.Client())
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, skewFor.to)
	defer cancel()
	must.Get(client.ClusterTransfer(ctx, &api.ClusterTransferRequest{NodeID: node.ID}))
}

// changeMembers lets another node join, removes one of the old, lets that join again
// with an empty directory, and removes the other.
func (n *Nemesis) changeMembers(ctx context.Context, f *Fault, leader *localcluster.Node) {
	victim := n.any()
	n.spares++
	spare := must.Get(n.Cluster.Add(fmt.Sprintf("x%d", n.spares)))
	f.Kind, f.Nodes = "members: "+role(victim, leader)+" replaced and put back", []string{spare.ID, victim.ID}
	spare.Flags = []string{"--peers", localcluster.Peers(n.Cluster.Nodes...)}
	n.join(ctx, spare)
	n.remove(ctx, victim)
	n.join(ctx, victim)
	n.remove(ctx, spare)
	n.Cluster.Drop(spare)
}

// join starts an empty node, and waits until it votes.
func (n *Nemesis) join(ctx context.Context, node *localcluster.Node) {
	must.Do(node.Start())
	n.admin(ctx, node.ID+" to join", func(c *api.Client) {
		must.Get(c.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: node.ID, RaftAddr: node.RaftAddr}))
	})
	n.awaitVote(ctx, node)
}

// awaitVote waits until the node votes with the directory that it has now, and nobody
// else of its name does: one that was wiped is a voter until others find that out.
func (n *Nemesis) awaitVote(ctx context.Context, node *localcluster.Node) {
	c := must.Get(n.Cluster.Client())
	defer c.Close()
	patience := localcluster.Patience + time.Duration(n.Now())/10 // an empty node may replay the whole run's log
	must.RetryWithin(ctx, patience, node.ID+" to vote", func() {
		instance := must.Get(node.Instance())
		lines, votes := 0, false
		for _, m := range status(ctx, c).Members {
			if m.NodeID == node.ID {
				lines, votes = lines+1, m.Instance == instance && m.Role == "voter" && m.Reachable
			}
		}
		must.Hold(lines == 1 && votes, "it does not yet")
	})
}

// remove takes a node out of the cluster, and its process and files away.
func (n *Nemesis) remove(ctx context.Context, node *localcluster.Node) {
	n.admin(ctx, node.ID+" to be removed", func(c *api.Client) {
		_, err := c.ClusterRemove(ctx, &api.ClusterRemoveRequest{NodeID: node.ID})
		unless(ctx, c, err, func(s *api.ClusterStatusResponse) bool {
			return !slices.ContainsFunc(s.Members, func(m api.MemberStatus) bool { return m.NodeID == node.ID })
		})
	})
	node.Kill()
	must.Do(node.Wipe())
}

// admin asks for something until it is done: whoever leads may just have changed.
func (n *Nemesis) admin(ctx context.Context, what string, do func(*api.Client)) {
	client := must.Get(n.Cluster.Client())
	defer client.Close()
	must.Retry(ctx, what, func() { do(client) })
}
