package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/simtime"
)

func TestDescribeTopicPartitionsChecksItsCursorAndLimit(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l, topic := dialLine(t, b.addr), b.addTopics(t, 1, 2)[0]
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
