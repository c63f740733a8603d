package raftnode

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestLogIsBoundedByBytes(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		config := testConfig(t, "n1")
		config.RaftLogStore, config.LogMaxBytes, config.SnapshotInterval = LogStoreBoltDB, 128<<10, 200*time.Millisecond
		config.TrailingLogs, config.SnapshotThreshold = 1_000_000, 1_000_000
		n := openNode(t, config)
		ready(t, n)
		createTopic(t, n)
		for i := range 200 {
			mustCommit(t, n, fmt.Sprint(strings.Repeat("x", 1000), i), 0)
		}
		eventually(t, func() bool {
			first, err := n.log.FirstIndex()
			return err == nil && first > 200-128
		}, "the oldest entries go")
		require.EqualValues(t, 200, meta(t, n).Totals.FilesUploaded)
	})
}
