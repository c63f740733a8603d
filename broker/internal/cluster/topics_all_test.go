package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestAllTopicsIsCompleteOrUnavailable(t *testing.T) {
	a := ops.TopicInfo{TopicID: store.TopicID{2}, TopicName: "a", Partitions: 1, DeletedAt: -1}
	b := ops.TopicInfo{TopicID: store.TopicID{1}, TopicName: "b", Partitions: 1, DeletedAt: -1}
	c := NewTopics(nil, false)
	requireAll := func(wantIndex uint64, want ...*ops.TopicInfo) {
		t.Helper()
		all, index, ok := c.All()
		require.True(t, ok)
		require.Equal(t, wantIndex, index)
		require.Equal(t, want, all)
	}
	c.Apply(&ops.WatchEvent{Kind: ops.WatchChange, Index: 5, Topics: []ops.TopicInfo{b, a}})
	c.Invalidate(a.TopicID, kerr.UnknownTopicOrPartition.Code)
	require.Nil(t, c.cached("a", store.TopicID{}, 0))
	requireAll(5, &a, &b)

	for _, event := range []ops.WatchEvent{{Kind: ops.WatchReset}, {Kind: ops.WatchRows, Topics: []ops.TopicInfo{a}}} {
		c.Apply(&event)
		_, _, ok := c.All()
		require.False(t, ok, event.Kind)
	}
	c.Apply(&ops.WatchEvent{Kind: ops.WatchResetEnd, Index: 9})
	requireAll(9, &a)
	require.NotNil(t, c.cached("a", store.TopicID{}, 0))

	_, _, ok := NewTopics(nil, true).All()
	require.False(t, ok, "a lazy cache")
}
