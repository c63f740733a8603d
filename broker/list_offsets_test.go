package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestEndOfALogIsNoOlderThanTheFetchAheadOfIt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		consumer := dialLine(t, b.addr)
		fetch := fetchFrom("t0", 0, 0, 10*time.Second)
		latest := &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "t0", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1}}},
		}}
		epochEnd := &kmsg.OffsetForLeaderEpochRequest{Version: 3, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "t0", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}},
		}}
		consumer.send(fetch)
		consumer.send(latest)
		consumer.send(epochEnd)
		time.Sleep(time.Second) // the broker has read all three, and the fetch waits

		require.Zero(t, dialLine(t, b.addr).produce("t0", batchAt([]int64{1000}, func(*kmsg.RecordBatch) {})).ErrorCode)
		require.EqualValues(t, 1, consumer.receive(fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0].HighWatermark)
		require.EqualValues(t, 1, consumer.receive(latest).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset)
		require.EqualValues(t, 1, consumer.receive(epochEnd).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].EndOffset)
	})
}
