package raftnode

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// brake holds up appends to a raft log.
type brake struct {
	delay atomic.Int64

	mu    sync.Mutex
	shut  chan struct{} // appends wait until it is closed
	holds atomic.Bool   // an append waits
}

func (b *brake) pass() {
	time.Sleep(time.Duration(b.delay.Load()))
	b.mu.Lock()
	shut := b.shut
	b.mu.Unlock()
	if shut != nil {
		b.holds.Store(true)
		<-shut
		b.holds.Store(false)
	}
}

func (b *brake) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shut = make(chan struct{})
}

// step lets through what waits, and holds up what comes next.
func (b *brake) step() {
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.shut)
	b.shut = make(chan struct{})
	b.holds.Store(false)
}

func (b *brake) open() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shut != nil {
		close(b.shut)
		b.shut = nil
	}
}

// startBraked starts a cluster whose logs have brakes.
func startBraked(t *testing.T, slow time.Duration, changes ...func(*Config)) (*cluster, []*brake) {
	t.Helper()
	var brakes []*brake
	c := startCluster(t, func(c *Config) {
		electing(c) // a leader that hangs cannot hand over
		b := &brake{}
		brakes = append(brakes, b)
		c.beforeAppend, c.LeaderSlowDisk, c.OutcomeTimeout = b.pass, slow, 2*time.Second
		c.Registerer = prometheus.NewRegistry()
		for _, change := range changes {
			change(c)
		}
	})
	t.Cleanup(func() { // before the nodes are closed
		for _, b := range brakes {
			b.delay.Store(0)
			b.open()
		}
	})
	createTopic(t, c.nodes[c.leader()])
	return c, brakes
}

// otherLeader waits until another node than old leads.
func (c *cluster) otherLeader(old int) int {
	c.t.Helper()
	at := old
	eventually(c.t, func() bool {
		for i, n := range c.nodes {
			if i != old && n.leadership.activeTerm() != nil {
				at = i
			}
		}
		return at != old
	}, "another leader than %d", old)
	return at
}

func TestHungLeaderMakesWay(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, brakes := startBraked(t, 2*time.Second)
		old := c.leader()
		brakes[old].close()
		_, err := commit(t.Context(), c.nodes[old], "hung", 0)
		requireCode(t, err, ops.OutcomeUnknown)
		next := c.otherLeader(old)
		for i := range 20 {
			mustCommit(t, c.nodes[next], fmt.Sprint(i), 0)
		}
		require.True(t, brakes[old].holds.Load(), "its disk still hangs")
		require.ErrorContains(t, c.nodes[old].Ready(), "hangs")
		for _, n := range c.nodes {
			echo(n)
		}
		eventually(t, func() bool {
			answer, err := c.nodes[old].Forward(t.Context(), []byte("call"))
			return err == nil && string(answer) != c.configs[old].NodeID+" call"
		}, "it forwards to its successor, of which raft cannot learn")
		_, err = commit(t.Context(), c.nodes[old], "refused", 0)
		require.ErrorIs(t, err, ErrNotLeader)
		yields := func(kind unfitKind) float64 {
			return testutil.ToFloat64(c.nodes[old].metrics.yields.WithLabelValues(string(kind)))
		}
		require.EqualValues(t, 1, yields(unfitHangs)+yields(unfitStuck), "nothing committed may be seen before the hang")

		brakes[old].open()
		eventually(t, func() bool {
			return c.nodes[old].raft.State() == raft.Follower && !c.nodes[old].transport.IsMute()
		}, "comes back")
		ready(t, c.nodes[old])
		c.settled()
	})
}

func TestLeaderWhoseStateAloneHangsMakesWay(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, _ := startBraked(t, 2*time.Second)
		old := c.leader()
		release := block(t, c.nodes[old])
		_, err := commit(t.Context(), c.nodes[old], "committed, but not applied", 0)
		requireCode(t, err, ops.OutcomeUnknown)
		mustCommit(t, c.nodes[c.otherLeader(old)], "after", 0)
		eventually(t, func() bool { return !c.nodes[old].transport.IsMute() }, "the old leader ends its muting once it has a successor")
		require.EqualValues(t, 1, testutil.ToFloat64(c.nodes[old].metrics.yields.WithLabelValues(string(unfitStuck))),
			"the old leader is not elected again while its state hangs")
		release()
		c.settled()
	})
}

func TestSlowLeaderHandsOver(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, brakes := startBraked(t, time.Second)
		old := c.leader()
		brakes[old].delay.Store(int64(150 * time.Millisecond))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var load sync.WaitGroup
		load.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				_, _ = commit(ctx, c.nodes[old], fmt.Sprint(i), 0)
				pace()
			}
		})
		next := c.otherLeader(old)
		cancel()
		load.Wait()
		// It is counted once raft has reported the end of the transfer.
		eventually(t, func() bool {
			return testutil.ToFloat64(c.nodes[old].metrics.yields.WithLabelValues(string(unfitSlow))) == 1
		}, "counted")
		require.False(t, c.nodes[old].transport.IsMute(), "it can hand over")
		mustCommit(t, c.nodes[next], "after", 0)
		c.settled()
	})
}

func TestSlowFollowerHoldsUpNobody(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, brakes := startBraked(t, steadyTimeout, steady, func(c *Config) { c.OutcomeTimeout = time.Minute })
		leader := c.leader()
		slow := (leader + 1) % len(c.nodes)
		brakes[slow].close()
		term := c.nodes[leader].leadership.activeTerm().term
		for i := range 200 {
			mustCommit(t, c.nodes[leader], fmt.Sprint(i), 0)
		}
		eventually(t, func() bool { return brakes[slow].holds.Load() }, "its disk hangs")
		require.Equal(t, term, c.nodes[leader].leadership.activeTerm().term)
		brakes[slow].open()
		c.settled()
	})
}

// With the disks of both followers hung nothing is committed, though both answer
// heartbeats.
func TestLeaderWithoutCommitsStepsDown(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, brakes := startBraked(t, 1500*time.Millisecond)
		old := c.leader()
		term := c.nodes[old].leadership.activeTerm().term
		for _, i := range c.followers() {
			brakes[i].close()
		}
		_, err := commit(t.Context(), c.nodes[old], "stuck", 0)
		requireCode(t, err, ops.OutcomeUnknown)
		eventually(t, func() bool { return c.nodes[old].raft.State() != raft.Leader }, "steps down")
		for _, b := range brakes {
			b.open()
		}
		next := c.leader()
		require.Greater(t, c.nodes[next].raft.CurrentTerm(), term)
		mustCommit(t, c.nodes[c.leader()], "after", 0)
		c.settled()
	})
}

// A sole voter has nobody to make way for.
func TestSoleVoterStaysLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := &brake{}
		n := single(t, func(c *Config) {
			c.beforeAppend, c.LeaderSlowDisk, c.OutcomeTimeout = b.pass, 200*time.Millisecond, 10*time.Second
		})
		b.close()
		t.Cleanup(b.open)
		done := start(t, n, t.Context(), "late", 1)
		eventually(t, func() bool { return n.health.checkFitness(time.Now()) != nil }, "hangs")
		require.NotNil(t, n.leadership.activeTerm())
		b.open()
		require.NoError(t, <-done)
	})
}

func TestProgress(t *testing.T) {
	t.Parallel()
	var p progress
	now := time.Unix(100, 0)
	after := func(d time.Duration) time.Time { return now.Add(d) }
	require.Zero(t, p.stalledFor(now, 7, true))
	require.Equal(t, time.Second, p.stalledFor(after(time.Second), 7, true))
	require.Zero(t, p.stalledFor(after(2*time.Second), 8, true), "it moved")
	require.Zero(t, p.stalledFor(after(3*time.Second), 8, false), "nothing waits")
	require.Equal(t, time.Second, p.stalledFor(after(4*time.Second), 8, true))

	p.recordProposal(after(4*time.Second), false)
	p.recordProposal(after(14*time.Second), false)
	require.Equal(t, 10*time.Second, p.stalledFor(after(15*time.Second), 8, false), "raft refuses everything")
	p.recordProposal(after(15*time.Second), true)
	require.Zero(t, p.stalledFor(after(15*time.Second), 8, false))
}

func TestANodeWithASlowDiskDoesNotBlameTheQuorum(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := &brake{}
		n := single(t, func(c *Config) {
			c.beforeAppend = b.pass
			c.LeaderSlowDisk = time.Second
		})
		b.delay.Store(int64(150 * time.Millisecond))
		mustCommit(t, n, "slow", 0)
		n.log.ForgetSlow() // as a leader does that steps down
		require.ErrorContains(t, n.noLeaderError(), "check its disk")
	})
}

func TestADiskIsSlowBesideThoseOfTheOthers(t *testing.T) {
	const fsync = 300 * time.Millisecond
	write := func(c *cluster) {
		for until := time.Now().Add(15 * time.Second); time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
			_, _ = commit(c.t.Context(), c.nodes[c.leader()], time.Now().String(), 0)
		}
	}
	simtime.Run(t, func(t *testing.T) {
		c, brakes := startBraked(t, DefaultConfig().LeaderSlowDisk, steady)
		old := c.leader()
		for _, b := range brakes {
			b.delay.Store(int64(fsync))
		}
		write(c)
		require.Equal(t, old, c.leader(), "no disk is better")

		for _, i := range c.followers() {
			brakes[i].delay.Store(int64(2 * time.Millisecond))
		}
		write(c)
		require.NotEqual(t, old, c.leader())
		write(c)
		require.Equal(t, "disk_slow", c.status()[c.configs[old].NodeID].ProblemCode)

		brakes[old].delay.Store(0)
		write(c)
		require.Empty(t, c.status()[c.configs[old].NodeID].Problem)
	})
}
