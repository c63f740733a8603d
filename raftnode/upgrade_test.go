package raftnode

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// levelBefore is that of the release before.
const levelBefore = ops.PreviousFeatureLevel

// startBefore starts a cluster of the release before, whose leader polls nobody unless it needs to.
func startBefore(t *testing.T) *cluster {
	t.Helper()
	c := startCluster(t, func(c *Config) { c.featureLevel, c.pollInterval = levelBefore, time.Minute })
	require.EqualValues(t, levelBefore, c.nodes[c.leader()].FeatureLevel())
	return c
}

// become restarts a node with another release.
func (c *cluster) become(i int, level uint64) {
	c.t.Helper()
	c.stop(i)
	c.configs[i].featureLevel = level
	c.start(i)
}

// refusedUpgrade is why the leader does not raise the level. It does not wait for one that was
// silent.
func refusedUpgrade(t *testing.T, leader *Node, silent func(*poll) bool) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	refused := make(chan error, 1)
	go func() {
		_, _, err := leader.Upgrade(ctx, 0)
		refused <- err
	}()
	if silent != nil {
		eventually(t, func() bool {
			for _, s := range leader.servers() {
				if p := leader.members.polls.of(s.ID); silent(&p) {
					return true
				}
			}
			return false
		}, "it was asked")
		cancel()
	}
	err := <-refused
	requireCode(t, err, ops.UnsupportedFeatureLevel)
	return err.Error()
}

// The leader went by what the members had said some time ago. So it raised the level past one
// that had gone back to the release before, and refused to for one that was just starting.
func TestUpgradeAsksTheMembersNow(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startBefore(t)
		for i := range c.nodes {
			c.become(i, ops.FeatureLevel)
			ready(t, c.nodes[i])
		}
		leader, other := c.nodes[c.leader()], c.followers()[0]
		name := c.configs[other].NodeID
		_, _, err := c.nodes[other].Upgrade(t.Context(), 0)
		require.ErrorIs(t, err, ErrNotLeader)
		_, err = c.nodes[other].members.upgradeBlockers(t.Context(), ops.FeatureLevel)
		require.ErrorIs(t, err, ErrNotLeader, "a node that has lost leadership has checked nobody")

		c.become(other, levelBefore)
		require.Equal(t,
			fmt.Sprintf("UNSUPPORTED_FEATURE_LEVEL: level %d: %s runs a version that supports feature level %d; upgrade it first",
				ops.FeatureLevel, name, levelBefore),
			refusedUpgrade(t, leader, nil))

		c.stop(other)
		away := func(p *poll) bool { return p.problem != "" }
		why := refusedUpgrade(t, leader, away)
		require.Contains(t, why, name+" is unreachable (")
		require.Contains(t, why, "cpnode cluster remove "+name)

		raised := make(chan error, 1)
		go func() {
			from, to, err := leader.Upgrade(t.Context(), 0)
			if err == nil && (from != levelBefore || to != ops.FeatureLevel) {
				err = fmt.Errorf("%d -> %d", from, to)
			}
			raised <- err
		}()
		c.configs[other].featureLevel = ops.FeatureLevel
		c.start(other)
		require.NoError(t, <-raised)
		from, to, err := leader.Upgrade(t.Context(), 0)
		require.NoError(t, err)
		require.EqualValues(t, []uint64{ops.FeatureLevel, ops.FeatureLevel}, []uint64{from, to})
	})
}

// Of a node whose directory was lost only the new one answers.
func TestUpgradeWaitsForAReplacedDirectory(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startBefore(t)
		leader := c.nodes[c.leader()]
		lost := peer.Party{NodeID: c.configs[c.followers()[0]].NodeID, Instance: peer.InstanceID{1}, Addr: simtime.FreeAddr(t)}
		require.NoError(t, leader.members.withMembershipLock(t.Context(), func(ctx context.Context) error {
			return leader.members.applyChange(ctx, leader.members.newLearner(lost))
		}))
		require.Contains(t, refusedUpgrade(t, leader, func(p *poll) bool { return p.problem != "" }),
			lost.NodeID+" is being replaced by another data directory")
	})
}

// A cluster that nobody had written to raised its level by itself once some nodes ran a new
// release, and the others stopped.
func TestRollingRestartLeavesTheLevel(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startBefore(t)
		for range c.nodes {
			old := c.leader()
			c.become(old, ops.FeatureLevel)
			ready(t, c.nodes[old])
			require.EqualValues(t, levelBefore, c.nodes[c.leader()].FeatureLevel())
		}
		for i := range c.nodes {
			c.become(i, ops.FeatureLevel)
			ready(t, c.nodes[i])
		}
		require.EqualValues(t, levelBefore, c.nodes[c.leader()].FeatureLevel())
	})
}

// A new cluster begins at what all its nodes support.
func TestNewClusterOfTwoReleases(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, func(c *Config) {
			if c.NodeID == "n2" {
				c.featureLevel = levelBefore
			}
		})
		require.EqualValues(t, levelBefore, c.nodes[c.leader()].FeatureLevel())
	})
}
