package read

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/store"
)

func TestResponseIsEncodedAsKmsgWould(t *testing.T) {
	small, large := numbered(0, 0, 0), numbered(0, 0, 3*chunkBytes)
	topics := []*topic{{topicKey: topicKey{"orders", store.TopicID{1}}}, {topicKey: topicKey{"invoices", store.TopicID{2}}}}
	partitions := []*partition{
		{
			topic:   topics[0],
			index:   3,
			batches: []placedBatch{{large, 7, -1}, {small, 8, 1234}, {large, 9, 1235}},
			size:    2*len(large) + len(small),
		},
		{topic: topics[0], index: 1, code: 1, highWatermark: 9, logStart: 2, lastStable: 5},
		{topic: topics[1], index: 0, batches: []placedBatch{{small, 100, -1}}, size: len(small)},
	}
	want := kmsg.NewFetchResponse()
	want.SessionID = 77
	want.Topics = []kmsg.FetchResponseTopic{
		{Topic: "orders", TopicID: store.TopicID{1}},
		{Topic: "invoices", TopicID: store.TopicID{2}},
	}
	for _, p := range partitions {
		one := kmsg.NewFetchResponseTopicPartition()
		one.Partition, one.ErrorCode, one.RecordBatches = p.index, p.code, []byte{}
		one.HighWatermark, one.LastStableOffset, one.LogStartOffset = p.highWatermark, p.lastStable, p.logStart
		for _, b := range p.batches {
			placed := recordbatch.Batch(slices.Clone(b.Batch))
			placed.Place(b.offset, 0)
			if b.appendTime >= 0 {
				placed.Stamp(b.appendTime)
			}
			one.RecordBatches = append(one.RecordBatches, placed...)
		}
		to := &want.Topics[slices.Index(topics, p.topic)]
		to.Partitions = append(to.Partitions, one)
	}
	for version := int16(4); version <= want.MaxVersion(); version++ {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			r := &Reader{metrics: newMetrics(nil, nil)}
			response := r.encode(&kmsg.FetchRequest{Version: version}, 0, 77, partitions, currentLeaders{})
			want.Version = version
			require.Equal(t, want.AppendTo(nil), response.AppendTo(nil))
			response.Release()
			require.Zero(t, r.ResponseBytes())
		})
	}
}

// When responses that are not sent yet fill their memory, each still has a record batch, so that every client advances.
func TestResponsesShareTheirMemory(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	h.write("t", []int32{0}, 10, 0)
	c := h.client("t", []int32{0})
	h.responseBytes.Add(h.config.ResponseBytes)
	records, _ := c.poll()
	require.Equal(t, 1, records[place{"t", 0}])
	h.responseBytes.Add(-h.config.ResponseBytes)
	records, _ = c.poll()
	require.Equal(t, 9, records[place{"t", 0}])
}

func TestFullFetchKeepsTheOrderOfATopicThatIsNamedTwice(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("a", 2)
	h.create("b", 1)
	c := h.client("a", nil)
	c.request.MaxWaitMillis = 0
	asked := []place{{"a", 1}, {"b", 0}, {"a", 0}}
	for _, at := range asked {
		c.request.Topics = append(c.request.Topics,
			kmsg.FetchRequestTopic{Topic: at.topic, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: at.partition}}})
	}
	var got []place
	for _, topic := range c.send().Topics {
		for _, p := range topic.Partitions {
			got = append(got, place{topic.Topic, p.Partition})
		}
	}
	require.Equal(t, asked, got)
}
