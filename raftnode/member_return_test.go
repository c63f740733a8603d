package raftnode

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestFollowerCatchesUpAsSoonAsItReturns(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader := c.nodes[c.leader()]
		createTopic(t, leader)
		at := c.followers()[0]
		for _, downtime := range []time.Duration{12 * time.Second, 25 * time.Second, 45 * time.Second} {
			c.stop(at)
			mustCommit(t, leader, downtime.String(), 0)
			time.Sleep(downtime)
			missed := leader.raft.LastIndex()
			follower := c.start(at)
			time.Sleep(time.Second)
			require.GreaterOrEqual(t, follower.raft.LastIndex(), missed, "after %s", downtime)
		}
	})
}
