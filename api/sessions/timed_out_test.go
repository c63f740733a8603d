package sessions

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func (c *cluster) registerTransient(name, incarnation string) *ops.RegisterNodeBrokerResponse {
	c.t.Helper()
	request := &ops.RegisterNodeBrokerRequest{NodeID: name, IncarnationID: incarnation, Endpoints: []string{"host:9092"}, Transient: true}
	answer := c.propose(request).(*ops.RegisterNodeBrokerResponse)
	require.Equal(c.t, ops.None, answer.Error)
	return answer
}

// lookAfter lets time pass, and checks the sessions once.
func (c *cluster) lookAfter(d time.Duration) {
	c.t.Helper()
	c.clock.Advance(d)
	require.NoError(c.t, c.fenceExpired(c.t.Context()))
}

func TestTimedOutBrokersAreRemembered(t *testing.T) {
	c := newCluster(t)
	c.reset(map[int32]session{})
	x := c.registerTransient("x", "a")
	y := c.registerTransient("y", "b")
	namesake := c.registerTransient("x", "c")
	leaving := c.registerTransient("z", "d")
	c.beat(1, c.register(1, "with disks"))
	c.lookAfter(0)
	c.propose(&ops.FenceBrokerRequest{BrokerID: leaving.BrokerID})
	c.lookAfter(timeout)
	require.Empty(t, c.TimedOut())

	c.beat(namesake.BrokerID, namesake.BrokerEpoch)
	c.lookAfter(time.Second)
	c.lookAfter(time.Second)
	require.True(t, c.broker(1).Fenced)
	require.Equal(t, []TimedOut{{x.BrokerID, "x", time.Second}, {y.BrokerID, "y", time.Second}}, c.TimedOut())

	c.propose(&ops.FenceBrokerRequest{BrokerID: namesake.BrokerID})
	returned := c.registerTransient("x", "e")
	c.lookAfter(0)
	require.Equal(t, []TimedOut{{y.BrokerID, "y", time.Second}}, c.TimedOut())

	c.propose(&ops.FenceBrokerRequest{BrokerID: returned.BrokerID})
	c.lookAfter(timedOutFor)
	require.Empty(t, c.TimedOut())
}
