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
		return column(all.SelectSorted(2, "", "", key, descending).Topics, func(t TopicSize) string { return t.TopicName })
	}
	require.Equal(t, []string{"b", "c"}, names("bytes", false))
	require.Equal(t, []string{"c", "b"}, names("name", true))
	require.Equal(t, []string{"a", "c"}, names("members", false), "a key of groups")
}
