package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestDescribeTopicPartitionsChecksItsCursorAndLimit(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		topic := b.addTopics(t, 1, 2)[0]
		ask := func(limit int32, from string, partition int32) *kmsg.DescribeTopicPartitionsResponse {
			return l.ask(&kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: topic}},
				ResponsePartitionLimit: limit, Cursor: &kmsg.DescribeTopicPartitionsRequestCursor{Topic: from, Partition: partition},
			}).(*kmsg.DescribeTopicPartitionsResponse)
		}
		require.Equal(t, kerr.InvalidRequest.Code, ask(9, "other", 0).Topics[0].ErrorCode)
		require.Equal(t, kerr.InvalidRequest.Code, ask(9, topic, -1).Topics[0].ErrorCode)
		require.Empty(t, ask(9, topic, 2).Topics[0].Partitions)
		require.EqualValues(t, 1, ask(0, topic, 0).NextCursor.Partition, "a page has one partition at least")
	})
}

func TestSyncGroupNamesItsProtocolFromVersion5(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t).addr)
		require.Equal(t, kerr.InconsistentGroupProtocol, l.errorOf(&kmsg.SyncGroupRequest{Version: 5, Group: "g", Protocol: new("range")}))
	})
}

func TestAnEmptyTopicNameIsNoUnknownID(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t).addr)
		fetch := func(version int16) kmsg.Request {
			return &kmsg.FetchRequest{Version: version, ReplicaID: -1, ReplicaState: kmsg.NewFetchRequestReplicaState(), SessionEpoch: -1,
				Topics: []kmsg.FetchRequestTopic{{Partitions: []kmsg.FetchRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}}
		}
		for _, r := range []kmsg.Request{
			fetch(12),
			&kmsg.ProduceRequest{Version: 12, Acks: 1,
				Topics: []kmsg.ProduceRequestTopic{{Partitions: []kmsg.ProduceRequestTopicPartition{{}}}}},
			&kmsg.ListOffsetsRequest{Version: 7,
				Topics: []kmsg.ListOffsetsRequestTopic{{Partitions: []kmsg.ListOffsetsRequestTopicPartition{{}}}}},
			&kmsg.DeleteRecordsRequest{
				Topics: []kmsg.DeleteRecordsRequestTopic{{Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}}}},
			&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Partitions: []int32{0}}}},
		} {
			require.Equal(t, kerr.UnknownTopicOrPartition, l.errorOf(r), kmsg.NameForKey(r.Key()))
		}
		require.Equal(t, kerr.UnknownTopicID, l.errorOf(fetch(13)))
	})
}

func TestAFailedOffsetDeleteListsNoPartitions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		topic := kmsg.OffsetDeleteRequestTopic{Topic: b.addTopics(t, 1, 1)[0], Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}
		r := &kmsg.OffsetDeleteRequest{Group: "unknown", Topics: []kmsg.OffsetDeleteRequestTopic{topic}}
		response := dialLine(t, b.addr).ask(r).(*kmsg.OffsetDeleteResponse)
		require.NotZero(t, response.ErrorCode)
		require.Empty(t, response.Topics)
	})
}

func TestAnUnknownGroupIsNotFound(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t).addr)
		described := l.ask(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).(*kmsg.ConsumerGroupDescribeResponse)
		require.Equal(t, "Group g not found.", text(described.Groups[0].ErrorMessage))
		require.Equal(t, kerr.GroupIDNotFound, l.errorOf(&kmsg.DeleteGroupsRequest{Version: 3, Groups: []string{"g"}}))
	})
}
