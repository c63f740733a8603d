package survey

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"
)

func threeTopics(t *testing.T) *state {
	s := newState(t)
	for i, topic := range []string{"b", "c", "a"} {
		s.create(topic, int32(i+1))
		s.produce(topic, int32(i+1))
	}
	return s
}

func TestTopicMetricsSumTheSmallest(t *testing.T) {
	s, leads := threeTopics(t), true
	c := &topicCollector{s.surveyor, func() bool { return leads }, 1}
	found, err := testutil.CollectAndFormat(c, expfmt.TypeTextPlain, "cpnode_topic_size_bytes", "cpnode_topic_records")
	require.NoError(t, err)
	require.Contains(t, string(found), "cpnode_topic_size_bytes{topic=\"\"} 300\ncpnode_topic_size_bytes{topic=\"a\"} 300\n")
	require.Contains(t, string(found), "cpnode_topic_records{topic=\"a\"} 30\n")
	require.Equal(t, 4, testutil.CollectAndCount(c))
	leads = false
	require.Zero(t, testutil.CollectAndCount(c))
}

func TestSortingComesBeforeTheLimit(t *testing.T) {
	all := threeTopics(t).walk(MaxRows)
	names := func(key string, descending bool) []string {
		selected := all.Select(Selection{Limit: 2, Sort: key, Descending: descending})
		return column(selected.Topics, func(t TopicSize) string { return t.TopicName })
	}
	require.Equal(t, []string{"b", "c"}, names("bytes", false))
	require.Equal(t, []string{"c", "b"}, names("name", true))
	require.Equal(t, []string{"a", "c"}, names("members", false), "a key of groups")
}

func TestEveryListOfTheOverviewIsPagedAndSearched(t *testing.T) {
	s := newState(t)
	for _, name := range []string{"Orders-1", "orders-2", "orders-3", "old-orders"} {
		s.create(name, 1)
		s.consume(name, name, 0)
	}
	s.post("trash-topics", `{"topic_ids":[%q,%q]}`, idOf("orders-3").String(), idOf("old-orders").String())
	s.after(0)
	o := s.last.Select(Selection{Offset: 1, Limit: 1, Match: "ORDERS*", Sort: "name"})
	require.Equal(t, []int64{2, 3, 1}, []int64{o.MatchingTopics, o.MatchingGroups, o.Waiting[0].Matching})
	require.Equal(t, []string{"orders-2"}, column(o.Topics, func(t TopicSize) string { return t.TopicName }))
	require.Equal(t, []string{"orders-2"}, column(o.Groups, func(g GroupLag) string { return g.GroupID }))
	require.Empty(t, o.Waiting[0].Items)
}
