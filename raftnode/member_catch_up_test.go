package raftnode

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// lateMember is a node that needs the state, behind a link on which that takes longer than the log reaches back.
type lateMember struct {
	*cluster
	leader *Node
	at     int
	link   *link
	free   atomic.Int64 // on each disk
}

func startLateMember(t *testing.T) *lateMember {
	m := &lateMember{}
	m.free.Store(100 << 30)
	m.cluster, m.at, m.link = startLinked(t, func(c *Config) {
		c.TrailingLogs = 5
		c.SnapshotThreshold = 5
		c.SnapshotInterval = 200 * time.Millisecond
		c.pollInterval = 500 * time.Millisecond
		c.Surroundings.FreeBytes = m.free.Load
	})
	m.leader = m.nodes[m.cluster.leader()]
	m.stop(m.at)
	for range 400 {
		mustCommit(t, m.leader, base64.RawURLEncoding.EncodeToString(incompressible(750)), 0)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		writer.Wait()
		m.link.set(false, 0)
	})
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = commit(ctx, m.leader, fmt.Sprint(i), 0)
			time.Sleep(100 * time.Millisecond)
		}
	})
	eventually(t, func() bool { return m.logLength() < 50 }, "the log is cut")
	m.link.set(false, 100_000)
	m.start(m.at)
	eventually(t, func() bool { return m.member().CatchUp.SentBytes > 0 }, "the transfer begins")
	return m
}

func (m *lateMember) member() MemberStatus { return m.status()[m.configs[m.at].NodeID] }

func (m *lateMember) logLength() uint64 {
	first, err := m.leader.log.FirstIndex()
	require.NoError(m.t, err)
	return m.leader.raft.LastIndex() - first
}

func TestOneTransferOfTheStateSufficesWhileClientsWrite(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startLateMember(t)
		eventually(t, func() bool { return m.member().ProblemCode == "catching_up" }, "the status shows it")
		var longest uint64
		for began := time.Now(); m.member().CatchUp != (CatchUp{}); time.Sleep(100 * time.Millisecond) {
			require.LessOrEqual(t, m.member().CatchUp.Transfers, 1)
			require.Less(t, time.Since(began), time.Minute)
			longest = max(longest, m.logLength())
		}
		require.Greater(t, longest, uint64(25), "the transfer has outlasted the usual log")
		eventually(t, func() bool { return m.logLength() < 15 }, "the log is cut again")
	})
}

func TestTheLogIsNotKeptForAMemberAtTheCostOfTheLeadersDisk(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startLateMember(t)
		m.free.Store(900 << 20)
		eventually(t, func() bool { return strings.Contains(m.member().Problem, "the leader had less than 1024 MiB free") }, "it says why")
		require.Equal(t, "catch_up_no_space", m.member().ProblemCode)
		require.Zero(t, m.leader.catchUps.oldestNeeded())
		mustCommit(t, m.leader, "still writable", 0)
	})
}

func TestWhenALeaderGivesUpOnAMember(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		all := single(t, nil).catchUps
		member := &catchUp{beganAt: time.Now(), stateIndex: 10, reached: 11}
		slow := &poll{}
		slow.replication.recordPoll(0, 20, time.Now())
		time.Sleep(10 * time.Second)
		require.Empty(t, all.whyGiveUp(member, slow), "it may be busy with the state")
		member.installedAt = time.Now()
		time.Sleep(catchUpPatience + time.Second)
		require.Equal(t, "it stopped responding", all.whyGiveUp(member, slow).message)
		slow.respondedAt = time.Now()
		require.Empty(t, all.whyGiveUp(member, slow))
		time.Sleep(10 * time.Second)
		require.EqualValues(t, "catch_up_too_slow", all.whyGiveUp(member, slow).code)
	})
}

// A node whose log is empty after one transfer takes a snapshot of its own during the next.
func TestASecondTransferOfTheStateIsTheLast(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startLateMember(t)
		m.leader.catchUps.mu.Lock()
		m.leader.catchUps.byMember[m.nodes[m.at].id()].keepsLog = false
		m.leader.catchUps.mu.Unlock()
		for began := time.Now(); m.member().CatchUp != (CatchUp{}); time.Sleep(100 * time.Millisecond) {
			require.LessOrEqual(t, m.member().CatchUp.Transfers, 2)
			require.Less(t, time.Since(began), time.Minute)
		}
	})
}
