package nemesis

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	frozenFor = 20 * time.Second // longer than any session of a broker
	slowFor   = 10 * time.Second
	// narrowRate is bytes a second: enough to say that one lives, too few for what clients write.
	narrowRate = 4_000
)

// slows are parts that stand still or are slow while a majority is whole. They take turns.
var slows = []struct {
	kind string
	do   func(n *Nemesis, ctx context.Context, f *Fault, leader, other *localcluster.Node)
}{
	{"frozen leader", func(_ *Nemesis, ctx context.Context, f *Fault, leader, _ *localcluster.Node) {
		freeze(ctx, f, leader)
	}},
	{"unread log of the leader", (*Nemesis).leaveUnread},
	{"frozen follower", func(_ *Nemesis, ctx context.Context, f *Fault, _, other *localcluster.Node) {
		freeze(ctx, f, other)
	}},
	{"narrow link to a follower", (*Nemesis).narrow},
}

// slow has one part be slow. Who uses the others must hardly notice.
func (n *Nemesis) slow(ctx context.Context, f *Fault, leader *localcluster.Node) {
	s := slows[n.slowed%len(slows)]
	n.slowed++
	f.Kind, f.Whole = s.kind, true
	s.do(n, ctx, f, leader, n.other(leader))
}

func freeze(ctx context.Context, f *Fault, victim *localcluster.Node) {
	f.Nodes, f.Away = []string{victim.ID}, []string{victim.ID}
	holdFor(ctx, victim, frozenFor, func() {})
}

// leaveUnread has nobody read what the leader says, and gives it something to say.
func (n *Nemesis) leaveUnread(ctx context.Context, f *Fault, leader, other *localcluster.Node) {
	f.Nodes, f.Away = []string{leader.ID, other.ID}, []string{other.ID}
	defer cluster.Unread(leader)()
	must.Do(other.Stop())
	must.Do(other.Start())
	must.Sleep(ctx, slowFor)
}

// narrow has a follower fall behind, whom the leader still hears.
func (n *Nemesis) narrow(ctx context.Context, f *Fault, leader, other *localcluster.Node) {
	f.Nodes = []string{leader.ID, other.ID}
	cluster.Links(n.Cluster).Narrow(leader.ID, other.ID, narrowRate)
	defer cluster.Links(n.Cluster).Heal()
	must.Sleep(ctx, slowFor)
	n.admin(ctx, "the cluster's status", func(c *api.Client) {
		s := status(ctx, c)
		ends := map[string]int64{}
		for _, m := range s.Members {
			ends[m.NodeID] = m.LastIndex
		}
		f.Note = fmt.Sprintf("%d entries behind", ends[s.LeaderID]-ends[other.ID])
	})
}
