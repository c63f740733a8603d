package raftnode

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// What the voters said a moment ago was believed: leadership was offered to one that had just
// frozen, and writes were refused for five seconds.
func TestTransferPassesOverAFrozenVoter(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, frozen, l := startLinked(t, func(c *Config) { c.pollInterval = time.Minute })
		old := c.leader()
		c.heard()
		l.set(true, 0)
		chosen, err := c.nodes[old].members.chooseSuccessor(t.Context(), "")
		require.NoError(t, err)
		require.NotEqual(t, c.nodes[frozen].id(), chosen.ID, "not even the first attempt goes to it")
		require.NoError(t, c.nodes[old].Transfer(t.Context(), ""))
		next := c.otherLeader(old)
		require.NotEqual(t, frozen, next)
		mustCommit(t, c.nodes[next], "after", 0)
	})
}

// raft's transfer to a voter that hangs never ended when leadership was lost meanwhile: the
// node refused all writes whenever it led again.
func TestTransferThatFailsEnds(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		gates := map[string]*gate{}
		c := startCluster(t, func(c *Config) {
			g := &gate{entered: make(chan struct{}), pass: make(chan struct{})}
			g.at.Store(math.MaxUint64) // none yet
			gates[c.NodeID], c.beforeTerm = g, g.hold
		})
		old, hangs, other := c.leader(), c.followers()[0], c.followers()[1]
		createTopic(t, c.nodes[old])
		g := gates[c.configs[hangs].NodeID]
		open := sync.OnceFunc(func() { close(g.pass) })
		t.Cleanup(open) // before the nodes are closed
		g.at.Store(c.nodes[old].raft.CurrentTerm() + 1)
		failed := make(chan error)
		go func() { failed <- c.nodes[old].Transfer(t.Context(), c.configs[hangs].NodeID) }()
		<-g.entered // it stands for election, and gets no further
		mustCommit(t, c.nodes[old], "meanwhile", 0)
		requireCode(t, <-failed, ops.NoLeader)
		require.Nil(t, c.nodes[old].leadership.until.Load(), "no write is held any more")
		mustCommit(t, c.nodes[old], "after", 0)

		c.makeLeader(other)
		open()
		c.makeLeader(old)
		mustCommit(t, c.nodes[old], "again", 0)
	})
}

// A voter whose disk hangs says how it is, but takes no entry. Writes do not wait for it.
func TestNoTransferToAVoterThatTakesNothing(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c, brakes := startBraked(t, 0)
		leader, hangs := c.nodes[c.leader()], c.followers()[0]
		brakes[hangs].close()
		mustCommit(t, leader, "which it does not take", 0)
		eventually(t, func() bool { return brakes[hangs].holds.Load() }, "its disk hangs")
		failed := make(chan error, 1)
		go func() { failed <- leader.Transfer(t.Context(), c.configs[hangs].NodeID) }()
		for i := 0; len(failed) == 0; i++ {
			require.Nil(t, leader.leadership.until.Load(), "nothing is held")
			mustCommit(t, leader, fmt.Sprint("meanwhile", i), 0)
		}
		requireCode(t, <-failed, ops.NoLeader)
		require.NoError(t, leader.Transfer(t.Context(), ""), "there is another one")
	})
}

// Nobody is told that there is no leader while one hands over.
func TestWritesWaitForAHandOver(t *testing.T) {
	t.Parallel()
	var h writeGate
	release, ok := h.holdWrites()
	require.True(t, ok)
	_, twice := h.holdWrites()
	require.False(t, twice)
	waited := make(chan error)
	go func() { waited <- h.awaitRelease(t.Context(), false) }()
	eventually(t, func() bool { return h.waiting.Load() == 1 }, "it waits")
	h.waiting.Add(maxWaiting)
	requireCode(t, h.awaitRelease(t.Context(), false), ops.NoLeader)
	release()
	require.NoError(t, <-waited)
	require.NoError(t, h.awaitRelease(t.Context(), false))
	require.EqualValues(t, maxWaiting, h.waiting.Load())
}
