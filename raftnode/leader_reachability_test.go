package raftnode

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// oneWay has a link for each direction between two nodes: that of the connections which the first one opens.
type oneWay [3][3]*link

// startOneWay returns the leader and its followers.
func startOneWay(t *testing.T) (c *cluster, links *oneWay, leader, a, b int) {
	t.Helper()
	c, links = newCluster(t, nil), &oneWay{}
	for from := range c.configs {
		byAddr := map[string]*link{}
		for to := range c.configs {
			links[from][to] = newLink(t)
			byAddr[c.configs[to].RaftAddr] = links[from][to]
		}
		c.configs[from].Surroundings.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			out, err := simtime.Network(c.t).Dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return byAddr[addr].relay(ctx, out)
		}
	}
	for i := range c.configs {
		c.start(i)
	}
	t.Cleanup(links.restore) // before the nodes are closed
	for _, n := range c.nodes {
		ready(t, n)
	}
	followers := c.followers()
	return c, links, c.leader(), followers[0], followers[1]
}

func (o *oneWay) block(from, to int) { o[from][to].set(true, 0) }

func (o *oneWay) restore() {
	for _, from := range o {
		for _, l := range from {
			l.set(false, 0)
		}
	}
}

// awaitProblem waits until the leader's status gives a member a problem that contains the text.
func awaitProblem(t *testing.T, leader *Node, member, text string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		s, err := leader.Cluster(context.Background())
		require.NoError(t, err)
		problems := map[string]string{}
		for _, m := range s.Members {
			if m.Problem != "" {
				problems[m.ID] = m.ProblemCode + ": " + m.Problem
			}
		}
		require.Len(t, problems, 1)
		require.Contains(t, problems[member], text)
	}, 30*time.Second, 10*time.Millisecond)
}

// requireLeaderStays outlasts an attempt to hand over.
func requireLeaderStays(t *testing.T, leader *Node, term uint64) {
	t.Helper()
	require.Never(t, func() bool { return !leader.Leading() || leader.raft.CurrentTerm() != term }, yieldRetry, 10*time.Millisecond)
}

func TestUnreachableLeaderHandsOver(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, links, sick, a, b := startOneWay(t)
		links.block(a, sick)
		links.block(b, sick)
		next := c.nodes[c.otherLeader(sick)]
		term := next.raft.CurrentTerm()
		next.HandleForwarded(func(_ context.Context, payload []byte) []byte { return payload })
		for _, healthy := range []int{a, b} {
			eventually(t, func() bool {
				_, err := c.nodes[healthy].Forward(t.Context(), []byte("request"))
				return err == nil
			}, "the healthy nodes forward")
		}
		awaitProblem(t, next, c.configs[sick].NodeID, "raft_port_unreachable: its raft port is unreachable, although it runs")
		requireLeaderStays(t, next, term)
	})
}

func TestLeaderStaysWhenOneFollowerCannotReachIt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, links, at, a, _ := startOneWay(t)
		leader := c.nodes[at]
		term := leader.raft.CurrentTerm()
		links.block(a, at)
		awaitProblem(t, leader, c.configs[a].NodeID, "leader_unreachable: cannot connect to the leader's raft port")
		requireLeaderStays(t, leader, term)
		links.restore()
		eventually(t, func() bool { return c.status()[c.configs[a].NodeID].Problem == "" }, "the problem ends")
	})
}

func TestUnreachableLeaderStaysWithoutAReachableSuccessor(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, links, at, a, b := startOneWay(t)
		leader := c.nodes[at]
		term := leader.raft.CurrentTerm()
		links.block(a, b) // so a could not be elected, and b could not be reached
		links.block(a, at)
		links.block(b, at)
		awaitProblem(t, leader, c.configs[at].NodeID, "raft_port_unreachable: its raft port is unreachable: nodes")
		requireLeaderStays(t, leader, term)
	})
}
