package api

import (
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestWatchLogsNamesWhatStaleReadsSee(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := three(t, nil)
		var follower *served
		for _, s := range nodes {
			if s.node.LeaderID() != s.node.Status().NodeID {
				follower = s
			}
		}
		next, stop := iter.Pull(follower.embedded.WatchLogs(t.Context()))
		defer stop()
		changes, _ := next()
		require.True(t, changes.Reset)

		topic := newTopic(2)
		id := topic.Topics[0].TopicID
		all := []ops.LogRef{{TopicID: id}, {TopicID: id, Partition: 1}}
		find := func() ops.FoundBatches {
			found, err := follower.embedded.FindBatches(t.Context(),
				&ops.FindBatchesRequest{Requests: []ops.FindBatches{{TopicID: id}}, Objects: true}, Stale())
			require.NoError(t, err)
			return found.Responses[0]
		}
		_, err := follower.embedded.CreateTopics(t.Context(), topic)
		require.NoError(t, err)
		changes, _ = next()
		require.Equal(t, all, changes.Logs)

		commit := commitOf("a", 1)
		var committed Info
		_, err = follower.embedded.CommitFile(t.Context(), commit, Observe(&committed))
		require.NoError(t, err)
		changes, _ = next()
		require.Equal(t, all[:1], changes.Logs)
		require.GreaterOrEqual(t, changes.Index, committed.Index)
		require.Equal(t, commit.FileSize, find().Batches[0].ObjectSize)

		_, err = follower.embedded.DeleteTopics(t.Context(), &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{id}})
		require.NoError(t, err)
		changes, _ = next()
		require.Equal(t, all, changes.Logs)
		require.Equal(t, ops.UnknownTopicOrPartition, find().Error)
	})
}
