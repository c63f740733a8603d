package sessions

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestReleasesAreCompleteOnceEachBrokerWasHeard(t *testing.T) {
	c := newCluster(t)
	c.reset(map[int32]session{})
	beat := func(b *ops.RegisterNodeBrokerResponse, usage string) {
		_, _, err := c.Heartbeat(t.Context(), &ops.BrokerHeartbeatRequest{BrokerID: b.BrokerID, BrokerEpoch: b.BrokerEpoch, Usage: usage})
		require.NoError(t, err)
		c.lookAfter(0)
	}
	const current = `{"release":"0.7.0","feature_level":11}`
	_, isComplete := c.Releases()
	require.False(t, isComplete, "a new leader has not read the state")

	older := c.registerTransient("x", "a")
	newer := c.registerTransient("y", "b")
	c.beat(1, c.register(1, "with disks"))
	beat(newer, current)
	_, isComplete = c.Releases()
	require.False(t, isComplete)
	c.clock.Advance(liveWithin)
	_, isComplete = c.Releases()
	require.True(t, isComplete, "a broker that stays silent is not running")

	beat(older, `{"requests":{}}`)
	all, isComplete := c.Releases()
	require.True(t, isComplete)
	require.Equal(t, []BrokerRelease{{older.BrokerID, "x", "", 0}, {newer.BrokerID, "y", "0.7.0", 11}}, all)
}
