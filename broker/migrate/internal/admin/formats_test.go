package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/store"
)

func TestOldFormatsAreFound(t *testing.T) {
	partitions := []Partition{{Start: 7, End: 9}}
	old, current := &Topic{Name: "old", ID: store.TopicID{1}, Partitions: partitions}, &Topic{Name: "current", Partitions: partitions}
	large := &Topic{Name: "large", Partitions: partitions}
	search := formatSearch{unread: map[*Topic]map[int32]bool{old: {0: true}, current: {0: true}, large: {0: true}}}
	asked := share{old: {0}, current: {0}, large: {0}}
	with := func(content []byte) []kmsg.FetchResponseTopicPartition {
		return []kmsg.FetchResponseTopicPartition{{RecordBatches: content}}
	}
	search.take(asked, &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{
		{TopicID: old.ID, Partitions: with((&kmsg.MessageV1{Magic: 1}).AppendTo(nil))},
		{Topic: "current", Partitions: with((&kmsg.RecordBatch{Magic: 2}).AppendTo(nil))},
		{Topic: "large", Partitions: with(nil)},
	}})
	require.Equal(t, []string{"old"}, search.old)
	again := search.request(asked).(*kmsg.FetchRequest).Topics
	require.Len(t, again, 1)
	require.Equal(t, "large", again[0].Topic)
	require.EqualValues(t, 7, again[0].Partitions[0].FetchOffset)
}
