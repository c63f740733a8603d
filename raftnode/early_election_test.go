package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// route is the direction from one node's raft address to another's.
type route struct{ from, to string }

// crashCluster is a cluster with the default timeouts and without a referee, whose connections a test can reject or delay.
type crashCluster struct {
	*cluster
	candidacies atomic.Int32 // early elections that any node has started

	mu       sync.Mutex
	rejected map[route]bool
	delays   map[route]time.Duration // of each dial
	conns    map[route][]net.Conn
}

func startCrashCluster(t *testing.T, size int) *crashCluster {
	c := &crashCluster{rejected: map[route]bool{}, delays: map[route]time.Duration{}, conns: map[route][]net.Conn{}}
	c.cluster = newClusterOf(t, size, func(config *Config) {
		setTimeouts(config, DefaultConfig().HeartbeatTimeout)
		config.pollInterval = DefaultConfig().pollInterval
		config.Logger = slog.New(slog.NewTextHandler(c, nil))
		config.Surroundings.Dial = c.dialer(config.RaftAddr, config.Surroundings.Dial)
	})
	for i := range size {
		c.start(i)
	}
	for _, n := range c.nodes {
		ready(t, n)
		n.HandleForwarded(func(ctx context.Context, key []byte) []byte {
			if _, err := commit(ctx, n, string(key), 0); err != nil {
				return nil
			}
			return key
		})
	}
	createTopic(t, c.nodes[c.leader()])
	c.settled()
	return c
}

// Write receives the nodes' log lines.
func (c *crashCluster) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "starting an early election") {
		c.candidacies.Add(1)
	}
	return len(line), nil
}

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

func (c *crashCluster) dialer(from string, dial dialFunc) dialFunc {
	return func(ctx context.Context, to string) (net.Conn, error) {
		r := route{from, to}
		c.mu.Lock()
		delay := c.delays[r]
		c.mu.Unlock()
		if err := sleep.For(ctx, delay); err != nil {
			return nil, err
		}
		conn, err := dial(ctx, to)
		if err != nil {
			return nil, err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.rejected[r] {
			return nil, errors.Join(syscall.ECONNREFUSED, conn.Close())
		}
		c.conns[r] = append(c.conns[r], conn)
		return conn, nil
	}
}

func (c *crashCluster) route(from, to int) route {
	return route{c.configs[from].RaftAddr, c.configs[to].RaftAddr}
}

// delayDials delays each new connection from one node to another.
func (c *crashCluster) delayDials(from, to int, delay time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.delays[c.route(from, to)] = delay
}

// firewall closes the connections between a node and others, and rejects new connections while rejects is true.
func (c *crashCluster) firewall(node int, others []int, rejects bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, other := range others {
		for _, r := range []route{c.route(node, other), c.route(other, node)} {
			c.rejected[r] = rejects
			for _, conn := range c.conns[r] {
				conn.Close()
			}
			delete(c.conns, r)
		}
	}
}

// requireOneEarlyElection checks that a write through a follower succeeds within the given time, and that one candidacy in the
// term after the crashed leader's has sufficed.
func (c *crashCluster) requireOneEarlyElection(follower int, crashedTerm uint64, within time.Duration) {
	c.t.Helper()
	began := time.Now()
	_, err := c.nodes[follower].Forward(c.t.Context(), fmt.Appendf(nil, "after-%d", crashedTerm))
	require.NoError(c.t, err)
	require.Less(c.t, time.Since(began), within)
	time.Sleep(3 * time.Second)
	require.Equal(c.t, crashedTerm+1, c.nodes[follower].raft.CurrentTerm())
	require.EqualValues(c.t, 1, c.candidacies.Swap(0))
}

// forEachSize runs a test on simulated time with three nodes, and with five.
func forEachSize(t *testing.T, test func(t *testing.T, c *crashCluster)) {
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) { test(t, startCrashCluster(t, size)) })
		})
	}
}

func TestCrashedLeaderIsReplacedEarly(t *testing.T) {
	forEachSize(t, func(_ *testing.T, c *crashCluster) {
		leader, followers := c.leader(), c.followers()
		term := c.nodes[leader].raft.CurrentTerm()
		c.crash(leader)
		c.requireOneEarlyElection(followers[0], term, 150*time.Millisecond)
	})
}

// The followers' probes arrive only after the restart, so no follower sees a refusal.
func TestRestartedLeaderIsReplacedEarly(t *testing.T) {
	forEachSize(t, func(_ *testing.T, c *crashCluster) {
		leader, followers := c.leader(), c.followers()
		term := c.nodes[leader].raft.CurrentTerm()
		for _, f := range followers {
			c.delayDials(f, leader, 10*time.Millisecond)
		}
		c.crash(leader)
		c.start(leader)
		c.requireOneEarlyElection(followers[0], term, 150*time.Millisecond)
	})
}

// The best candidate becomes a witness before, while and after the other three voters choose among themselves.
func TestLateWitnessCausesNoSecondCandidacy(t *testing.T) {
	for delay := time.Duration(0); delay <= 32*time.Millisecond; delay += 4 * time.Millisecond {
		t.Run(delay.String(), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				c := startCrashCluster(t, 5)
				leader, followers := c.leader(), c.followers()
				term := c.nodes[leader].raft.CurrentTerm()
				c.delayDials(slices.Max(followers), leader, delay)
				c.crash(leader)
				c.requireOneEarlyElection(followers[0], term, 200*time.Millisecond)
			})
		})
	}
}

// The voter with the highest ID has missed an entry, so its election would fail.
func TestLaggingWitnessDoesNotStand(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCrashCluster(t, 3)
		leader, followers := c.leader(), c.followers()
		term := c.nodes[leader].raft.CurrentTerm()
		c.firewall(leader, followers[1:], true)
		mustCommit(t, c.nodes[leader], "missed", 0)
		c.crash(leader)
		c.requireOneEarlyElection(followers[1], term, 150*time.Millisecond)
		require.Equal(t, followers[0], c.leader())
	})
}

func TestSilentVoterDoesNotPreventAnEarlyElection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCrashCluster(t, 5)
		leader, followers := c.leader(), c.followers()
		term := c.nodes[leader].raft.CurrentTerm()
		silent := followers[3]
		c.crash(silent)
		for i := range c.nodes {
			c.delayDials(i, silent, time.Hour)
		}
		c.crash(leader)
		c.requireOneEarlyElection(followers[0], term, 150*time.Millisecond)
	})
}

func TestFalseEvidenceOnAMinorityChangesNoTerm(t *testing.T) {
	forEachSize(t, func(t *testing.T, c *crashCluster) {
		leader, followers := c.leader(), c.followers()
		term := c.nodes[leader].raft.CurrentTerm()
		minority := followers[len(followers)/2:] // the highest IDs, which rank first
		for _, lasts := range []time.Duration{100 * time.Millisecond, 3 * time.Second} {
			c.firewall(leader, minority, true)
			time.Sleep(lasts)
			c.firewall(leader, minority, false)
			time.Sleep(5 * time.Second)
		}
		for _, n := range c.nodes {
			require.Equal(t, term, n.raft.CurrentTerm())
		}
		require.Zero(t, c.candidacies.Load())
	})
}

func TestResetConnectionsAreNoEvidence(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCrashCluster(t, 3)
		leader, followers := c.leader(), c.followers()
		term := c.nodes[leader].raft.CurrentTerm()
		for _, f := range followers {
			c.delayDials(leader, f, 100*time.Millisecond)
		}
		c.firewall(leader, followers, false)
		time.Sleep(3 * time.Second)
		require.Equal(t, term, c.nodes[leader].raft.CurrentTerm())
	})
}

// The old leader still runs, and its lease has not expired when its successor commits a write.
func TestFalseEvidenceOnAQuorumCausesNoStaleRead(t *testing.T) {
	forEachSize(t, func(t *testing.T, c *crashCluster) {
		leader, followers := c.leader(), c.followers()
		old := c.nodes[leader]
		c.firewall(leader, followers, true)
		_, err := c.nodes[followers[0]].Forward(t.Context(), []byte("new"))
		require.NoError(t, err)
		require.True(t, old.Leading())
		_, _, err = highWatermark(t.Context(), old, ReadOptions{}, 0)
		require.ErrorIs(t, err, ErrNotLeader)
		c.firewall(leader, followers, false)
		c.settled()
		end, _, err := highWatermark(t.Context(), old, ReadOptions{Level: Stale}, 0)
		require.NoError(t, err)
		require.EqualValues(t, 10, end)
	})
}

// A voter's decision to stand or to defer is atomic with its response to a better candidate.
func TestVoterEitherStandsOrDefers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, nil)
		leader, followers := c.leader(), c.followers()
		c.referee.mu.Lock()
		c.referee.nodes = nil
		c.referee.mu.Unlock()
		e := c.nodes[followers[0]].elections
		crashed := e.leadership.knownLeader()
		c.crash(followers[1])
		c.crash(leader)
		eventually(t, func() bool { return e.isDisconnectedFrom(crashed) }, "the leader's connections close")

		better := crashPoll{crashed.term, candidateRank{LastTerm: crashed.term + 1}}
		require.Empty(t, e.vote(better), "it is no witness yet")
		e.setWitnessed(crashed)
		require.False(t, e.stand(crashed), "it defers to the better candidate")
		require.Equal(t, crashVoteGranted, e.vote(better))
		require.Equal(t, crashVoteVeto, e.vote(crashPoll{Term: crashed.term}))
		time.Sleep(deferToRivalFor)
		eventually(t, func() bool { return e.stand(crashed) }, "it stands")
		require.Equal(t, crashVoteVeto, e.vote(better))
		for range 10 {
			require.False(t, e.stand(crashed), "it stands only once")
			pace()
		}
	})
}
