package raftnode

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestReaderCountsWhileItWaits(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		n := openNode(t, testConfig(t, "a"))
		ready(t, n)
		createTopic(t, n)
		flushed(t, n)
		longAgo := func() { n.readers.at.Add(-int64(readerIdleTimeout)) }

		n.LogChanges(0, nil)
		longAgo()
		require.False(t, n.hasNoReaders(), "no log has changed")
		mustCommit(t, n, "one", 0)
		flushed(t, n)
		require.True(t, n.hasNoReaders(), "it has not come back")

		n.Moved()
		mustCommit(t, n, "two", 0)
		flushed(t, n)
		n.readers.at.Add(int64(readerIdleTimeout)) // however long the commit took
		require.False(t, n.hasNoReaders(), "it may not have woken yet")
	})
}
