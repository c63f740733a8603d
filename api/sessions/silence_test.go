package sessions

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

const checkInterval = timeout / checksPerTimeout

// elect replaces the leader's sessions by those of another node, after a time without a leader. The test runs the checks.
func (c *cluster) elect(node Node, after time.Duration) {
	c.t.Helper()
	c.clock.Advance(after)
	c.Sessions = New(node, Config{Timeout: timeout, Clock: c.clock})
	c.reset(map[int32]session{})
	require.NoError(c.t, c.fenceExpired(c.t.Context()))
}

// check lets a number of check intervals pass.
func (c *cluster) check(intervals int) {
	c.t.Helper()
	for range intervals {
		c.clock.Advance(checkInterval)
		require.NoError(c.t, c.fenceExpired(c.t.Context()))
	}
}

func TestSilentBrokerIsFencedAlthoughLeadersChange(t *testing.T) {
	for _, checksPerTerm := range []int{1, 5} {
		c := newCluster(t)
		silent, healthy := c.register(1, "a"), c.register(2, "a")
		c.beat(1, silent)
		c.beat(2, healthy)
		for i := range checksPerTimeout + 1 {
			if i%checksPerTerm == 0 {
				c.elect(c.node, time.Hour)
			}
			require.False(t, c.broker(1).Fenced, "time without a leader does not count")
			c.check(1)
			if i%3 == 0 {
				c.beat(2, healthy)
			}
		}
		require.True(t, c.broker(1).Fenced)
		require.False(t, c.broker(2).Fenced)
	}
}

// The heartbeat arrives just before the session would end, and the leader is replaced before its next check.
func TestHeartbeatClearsTheRecordedSilence(t *testing.T) {
	for _, recordedByPredecessor := range []bool{false, true} {
		c := newCluster(t)
		epoch := c.register(1, "a")
		c.beat(1, epoch)
		c.elect(c.node, 0)
		c.check(checksPerTimeout - 1)
		if recordedByPredecessor {
			c.elect(c.node, 0)
		}
		c.beat(1, epoch)
		c.elect(c.node, 0)
		c.check(checksPerTimeout)
		require.False(t, c.broker(1).Fenced)
		c.check(1)
		require.True(t, c.broker(1).Fenced)
	}
}

// interceptedNode lets a test replace the result of a proposal or of a confirmation.
type interceptedNode struct {
	*raftnode.Node
	propose func(ops.Write) error // nil or a nil result passes the write on
	confirm error
}

func (n *interceptedNode) Propose(ctx context.Context, w ops.Write) (raftnode.Result, error) {
	if n.propose != nil {
		if err := n.propose(w); err != nil {
			return raftnode.Result{}, err
		}
	}
	return n.Node.Propose(ctx, w)
}

func (n *interceptedNode) ConfirmLeadership(context.Context) error { return n.confirm }

func TestDelayedRecordDoesNotUndoAHeartbeat(t *testing.T) {
	c := newCluster(t)
	epoch := c.register(1, "a")
	c.beat(1, epoch)
	var delayed ops.Write
	node := &interceptedNode{Node: c.node, propose: func(w ops.Write) error {
		delayed = w
		return &ops.Error{Code: ops.OutcomeUnknown}
	}}
	c.elect(node, 0)
	c.clock.Advance(timeout / 2)
	require.Error(t, c.fenceExpired(t.Context()))
	node.propose = nil
	c.beat(1, epoch)
	require.Equal(t, ops.BrokerSilenceRecorded{}, c.propose(delayed))
	require.Zero(t, c.broker(1).Silence.Ms)
}

func TestHeartbeatFailsUntilTheSilenceIsCleared(t *testing.T) {
	c := newCluster(t)
	epoch := c.register(1, "a")
	c.beat(1, epoch)
	node := &interceptedNode{Node: c.node}
	c.elect(node, 0)
	c.check(1)
	node.propose = func(w ops.Write) error {
		if _, ok := w.(*ops.RecordBrokerSilence); ok {
			return raftnode.ErrNotLeader
		}
		return nil
	}
	for range 2 {
		_, _, err := c.Heartbeat(t.Context(), &ops.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: epoch})
		require.ErrorIs(t, err, raftnode.ErrNotLeader)
	}
}

// The node has not noticed its successor, which already counts the broker's silence.
func TestDeposedLeaderAcknowledgesNoHeartbeat(t *testing.T) {
	c := newCluster(t)
	node := &interceptedNode{Node: c.node}
	c.elect(node, 0)
	epoch := c.register(1, "a")
	c.beat(1, epoch)
	c.beat(1, epoch)
	node.confirm = raftnode.ErrNotLeader
	node.propose = func(ops.Write) error { return raftnode.ErrNotLeader }
	_, _, err := c.Heartbeat(t.Context(), &ops.BrokerHeartbeatRequest{BrokerID: 1, BrokerEpoch: epoch})
	require.ErrorIs(t, err, raftnode.ErrNotLeader)
}

func TestLeaderRecordsNothingOnceItHasHeardFromABroker(t *testing.T) {
	c := newCluster(t)
	epoch := c.register(1, "a")
	c.beat(1, epoch)
	c.elect(c.node, 0)
	events := c.node.Events()
	c.check(2)
	require.Equal(t, store.Silence{Ms: 1800, Version: 2}, c.broker(1).Silence)
	c.beat(1, epoch)
	last := c.node.Status().LastIndex
	c.check(checksPerTimeout)
	c.beat(1, epoch)
	require.Equal(t, last, c.node.Status().LastIndex)
	require.Equal(t, events, c.node.Events(), "watchers see none of this")
}
