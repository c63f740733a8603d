package raftnode

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestErasureLosesNothingWhileLeadersComeAndGo(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCluster(t, func(c *Config) { c.EraseInterval = 100 * time.Millisecond })
		loseLeadersUnderLoad(t, c)
		for _, n := range c.nodes {
			eventually(t, func() bool {
				first, err := n.log.FirstIndex()
				return err == nil && first >= meta(t, n).AppliedIndex
			}, "an idle log keeps only its end")
		}
		before := c.settled()
		c.stopAll()
		for i := range c.configs {
			require.Equal(t, before, meta(t, c.start(i)))
		}
		mustCommit(t, c.nodes[c.leader()], "after", 0)
	})
}

func TestErasureKeepsTheEntriesThatTheArchiveMayLack(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		n := openNode(t, testConfig(t, "n1"))
		ready(t, n)
		createTopic(t, n)
		firstAfterErasing := func(floor uint64) uint64 {
			_, err := n.Propose(t.Context(), &ops.UpdateArchive{State: store.ArchiveOwned, Claim: 1, Floor: floor})
			require.NoError(t, err)
			require.NoError(t, n.eraseFreePages())
			require.NoError(t, n.eraseLog(n.fsm.Applied()))
			first, err := n.log.FirstIndex()
			require.NoError(t, err)
			return first
		}
		for i := range 20 {
			mustCommit(t, n, fmt.Sprint(i), 0)
		}
		require.EqualValues(t, 1, firstAfterErasing(0))
		require.EqualValues(t, 12, firstAfterErasing(12))
	})
}

func TestErasureRemovesAnOldDamagedState(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		config := testConfig(t, "n1")
		config.EraseInterval = time.Hour
		n := openNode(t, config)
		path := filepath.Join(config.DataDir, datadir.StateFile+damagedSuffix)
		require.NoError(t, os.WriteFile(path, []byte("records"), 0o600))
		require.NoError(t, n.removeDamagedState())
		require.FileExists(t, path)
		require.NoError(t, os.Chtimes(path, time.Time{}, time.Now().Add(-3*time.Hour)))
		require.NoError(t, n.removeDamagedState())
		require.NoFileExists(t, path)
	})
}
