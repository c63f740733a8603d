package raftnode

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const tenDays = 10 * 24 * time.Hour

// wrongClock is a clock that can be set wrong.
type wrongClock struct{ ahead atomic.Int64 }

func (c *wrongClock) set(ahead time.Duration) { c.ahead.Store(int64(ahead)) }
func (c *wrongClock) now() time.Time          { return time.Now().Add(time.Duration(c.ahead.Load())) }

// lines are what a node logged.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

// commitAt commits a batch of one record that its producer stamped now, by true time.
func commitAt(t *testing.T, n *Node, key string) ops.CommittedBatch {
	t.Helper()
	r := commitOf(key, 0)
	r.Batches[0].BatchMaxTimestamp = time.Now().UnixMilli()
	answer, err := n.Propose(t.Context(), r)
	require.NoError(t, err)
	return answer.Answer.(*ops.CommitFileResponse).Batches[0]
}

// deleted is how many batches a retention of seven days takes.
func deleted(t *testing.T, n *Node) int64 {
	t.Helper()
	answer, err := n.Propose(t.Context(), &ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{
		TopicID: testTopic, RetentionBytes: -1, RetentionMs: (7 * 24 * time.Hour).Milliseconds(),
	}}})
	require.NoError(t, err)
	return answer.Answer.(*ops.EnforceRetentionResponse).Responses[0].BatchesDeleted
}

// The only node has a clock that is ten days ahead for a moment. Nothing that is new is
// deleted, then or after; whoever operates it hears of it; and new records soon get right
// times again.
func TestClockThatWasAheadDeletesNothingNew(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		clock, log, registry := &wrongClock{}, &lines{}, prometheus.NewRegistry()
		n := single(t, func(c *Config) {
			c.Now, c.Registerer, c.Logger = clock.now, registry, slog.New(slog.NewTextHandler(log, nil))
			c.ClockSettle, c.clockResetDelay = time.Hour, 300*time.Millisecond
		})
		commitAt(t, n, "before")
		clock.set(tenDays)
		stamped := commitAt(t, n, "meanwhile")
		require.Greater(t, stamped.LogAppendTime, time.Now().Add(tenDays-time.Hour).UnixMilli())
		require.Zero(t, deleted(t, n), "while the clock is ahead")

		clock.set(0)
		require.Zero(t, deleted(t, n), "when it has been set right")
		require.InDelta(t, tenDays.Seconds(), sample(t, registry, "cpnode_state_clock_ahead_seconds", ""), 60)
		require.Positive(t, sample(t, registry, "cpnode_clock_deletion_wait_seconds", ""))
		status, err := n.Cluster(t.Context())
		require.NoError(t, err)
		require.Contains(t, status.Clock.WaitsFor, "the cluster clock is 240h0m0s ahead of this node's")
		eventually(t, func() bool { return log.has("the cluster clock is 240h0m0s ahead") }, "logged")

		eventually(t, func() bool { return n.clocks.clusterClockLead() < time.Minute }, "the state's clock is set back")
		eventually(t, func() bool { return log.has("the cluster clock was moved back") }, "logged after the entry is applied")
		require.InDelta(t, time.Now().UnixMilli(), commitAt(t, n, "after").LogAppendTime, 60_000)
		require.Zero(t, deleted(t, n))
	})
}

// Until the leader resets the cluster clock, nothing expires unless time catches up with that clock.
func TestNothingExpiresWhileTheClusterClockIsAhead(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		clock := &wrongClock{}
		n := single(t, func(c *Config) { c.Now, c.clockResetDelay = clock.now, time.Hour })
		_, err := n.Propose(t.Context(), &ops.IsSafeToDeleteFileRequest{ObjectKey: "fenced", Fence: true})
		require.NoError(t, err)
		clock.set(tenDays)
		commitAt(t, n, "ahead")
		clock.set(0)
		_, err = n.Propose(t.Context(), commitOf("fenced", 0))
		requireCode(t, err, ops.ObjectKeyFenced)
		for round := range 3 {
			commitAt(t, n, fmt.Sprint("round ", round))
			require.Zero(t, deleted(t, n))
		}
		clock.set(tenDays + time.Minute)
		require.EqualValues(t, 4, deleted(t, n), "where it does not settle first, as in dev, a clock is believed")
	})
}

// What may have ended still holds while nobody can tell how old it is: a fence, and the
// answer to a commit. What may be too old is not removed.
func TestAgesAreKeptWhileTheClockSettles(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		clock := &wrongClock{}
		n := single(t, func(c *Config) { c.Now, c.ClockSettle = clock.now, time.Hour })
		_, err := n.Propose(t.Context(), &ops.IsSafeToDeleteFileRequest{ObjectKey: "fenced", Fence: true})
		require.NoError(t, err)
		first := commitAt(t, n, "once")
		again := commitOf("once", 0)
		again.Batches[0].BatchMaxTimestamp = first.LogAppendTime
		clock.set(tenDays)
		_, err = n.Propose(t.Context(), commitOf("fenced", 0))
		requireCode(t, err, ops.ObjectKeyFenced)
		for _, w := range []ops.Write{
			&ops.ExpireFencesRequest{}, &ops.ExpireReplaysRequest{}, &ops.ExpireProducersRequest{IdleBefore: clock.now().UnixMilli()},
		} {
			r, err := n.Propose(t.Context(), w)
			require.NoError(t, err)
			require.Zero(t, r.Index, "%T", w)
		}
		totals := meta(t, n).Totals
		require.EqualValues(t, 1, totals.Fences)
		require.Equal(t, totals.FilesUploaded, totals.Replays)
	})
}

// An object whose file was marked is not deleted before its grace has truly passed, whatever
// the clock says and however long it has said so.
func TestMarksAreNoOlderThanTheyAre(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		clock := &wrongClock{}
		n := single(t, func(c *Config) { c.Now, c.ClockSettle = clock.now, time.Millisecond })
		now := func() int64 { return clock.now().UnixMilli() }
		const grace = time.Minute
		clock.set(tenDays)
		require.False(t, n.KnowsAge(grace), "though the clock has settled")
		require.True(t, n.KnowsAge(0))
		require.Less(t, n.MarkedBefore(now()-grace.Milliseconds()), int64(0))
		eventually(t, func() bool { return n.KnowsAge(time.Millisecond) }, "settled, for as long as that")
		for _, all := range []int64{now(), now() + 1, now() + tenDays.Milliseconds(), -1 << 63} {
			require.Equal(t, all, n.MarkedBefore(all))
		}
	})
}

// A leader believes the age of things once its own clock and those of a majority near it have
// been steady: with another's help, since one of them stamped what it judges.
func TestAgesNeedAMajority(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		var clocks []*wrongClock
		c := startCluster(t, func(c *Config) {
			clock := &wrongClock{}
			clocks = append(clocks, clock)
			c.Now, c.ClockSettle = clock.now, time.Millisecond
		})
		leader := c.nodes[c.leader()]
		eventually(t, func() bool { return leader.KnowsAge(time.Millisecond) }, "all clocks are steady")
		for i, n := range c.nodes {
			if n != leader {
				clocks[i].set(time.Hour)
			}
		}
		eventually(t, func() bool { return leader.leadership.activeTerm() == nil || !leader.KnowsAge(time.Millisecond) },
			"a majority's were set")
	})
}

// A node that starts with a clock behind the one that had settled waits longer before it sets
// the state's clock back: its own is as likely to be wrong.
func TestClockBehindTheOneThatHadSettled(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		clock := &wrongClock{}
		n := single(t, func(c *Config) {
			c.Now, c.ClockSettle, c.clockResetDelay = clock.now, 10*time.Millisecond, time.Millisecond
		})
		eventually(t, func() bool { return n.identity.Load().SettledMs > 0 }, "noted")
		require.NoError(t, n.Close())
		clock.set(-tenDays)
		c := n.config
		c.ClockSettle = time.Hour
		n = openNode(t, c)
		require.Equal(t, time.Hour, n.clocks.resetDelay())
		clock.set(-2 * tenDays)
		require.Equal(t, time.Millisecond, n.clocks.resetDelay(), "somebody sets it")
	})
}
