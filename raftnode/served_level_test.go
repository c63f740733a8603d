package raftnode

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// unservedLevel is the highest feature level at which this release does not serve.
const unservedLevel = ops.PreviousFeatureLevel - 1

// startUnserved starts a cluster of the release whose feature level is unservedLevel.
func startUnserved(t *testing.T) *cluster {
	return startCluster(t, func(c *Config) { c.featureLevel, c.servedLevel = unservedLevel, unservedLevel })
}

// restartWithThisRelease replaces a node of startUnserved.
func (c *cluster) restartWithThisRelease(i int) {
	c.configs[i].servedLevel = ops.PreviousFeatureLevel
	c.become(i, ops.FeatureLevel)
}

func requireLevelTooLow(t *testing.T, n *Node) {
	t.Helper()
	eventually(t, func() bool { return problem.CodeOf(n.Ready(), "") == problem.LevelTooLow }, "the node reports the level")
	require.ErrorContains(t, n.Ready(), "cpnode cluster upgrade")
	require.EqualValues(t, unservedLevel, n.FeatureLevel())
	require.Equal(t, problem.LevelTooLow, n.report(peer.Party{}).ProblemCode, "the leader shows the remedy in the cluster status")
}

func TestOlderMemberKeepsTheLevelAndGetsTheLeadership(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startUnserved(t)
		older, others := c.leader(), c.followers()
		for _, i := range others {
			c.restartWithThisRelease(i)
			requireLevelTooLow(t, c.nodes[i])
		}
		term := c.nodes[older].raft.CurrentTerm()
		require.NoError(t, c.nodes[older].Transfer(t.Context(), c.configs[others[0]].NodeID), "the new nodes vote")
		eventually(t, func() bool {
			return c.nodes[older].leadership.activeTerm() != nil && c.nodes[older].raft.CurrentTerm() > term
		}, "the older node leads again")
		time.Sleep(time.Minute)
		require.NoError(t, c.nodes[older].Ready())
		requireLevelTooLow(t, c.nodes[others[0]])
	})
}

func TestLeaderRaisesTheLevelWithoutADeadMember(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startUnserved(t)
		older, others := c.leader(), c.followers()
		for _, i := range others {
			c.restartWithThisRelease(i)
		}
		c.stop(older)
		for _, i := range others {
			ready(t, c.nodes[i])
			require.EqualValues(t, ops.PreviousFeatureLevel, c.nodes[i].FeatureLevel(), "a rollback to the previous release is possible")
		}
		createTopic(t, c.nodes[c.leader()])
	})
}

func TestBlockedLeaderNamesTheOlderMember(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startUnserved(t)
		older, newer := c.leader(), c.followers()[0]
		c.restartWithThisRelease(newer)
		requireLevelTooLow(t, c.nodes[newer])
		require.NoError(t, c.nodes[older].Transfer(t.Context(), c.configs[newer].NodeID))
		eventually(t, func() bool { return c.nodes[newer].levelBlocker.Load() != nil }, "the new leader finds an older member")
		require.ErrorContains(t, c.nodes[newer].whyNotActive(), "upgrade or stop that node")
	})
}
