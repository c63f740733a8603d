package raftnode

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// The archiver reads every entry, so the newest come from raft's cache, and older ones must not overwrite them.
func TestEntrySharesTheCachedData(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		config := testConfig(t, "a")
		config.RaftLogStore = LogStoreBoltDB // its decoder reuses buffers
		n := openNode(t, config)
		ready(t, n)
		createTopic(t, n)
		old := mustCommit(t, n, "old", 0).Index
		require.NoError(t, n.Close())
		n = openNode(t, config)
		ready(t, n)
		newest := mustCommit(t, n, "new", 0).Index

		var entry, again raft.Log
		require.NoError(t, n.Entry(newest, &entry))
		require.NoError(t, n.Entry(newest, &again))
		require.Same(t, &entry.Data[0], &again.Data[0])
		require.NoError(t, n.Entry(old, &entry))
		require.Contains(t, string(entry.Data), "old")
		require.Contains(t, string(again.Data), "new")
	})
}
