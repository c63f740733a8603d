package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func (l line) askForTopic(name string) kmsg.MetadataResponseTopic {
	request := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	return l.ask(request).(*kmsg.MetadataResponse).Topics[0]
}

func TestInternalTopicsAreNoEmptyStandIns(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t, func(_ *raftnode.Config, c *Config) { c.AutoCreateTopics = true }).addr)
		require.Equal(t, kerr.UnknownTopicOrPartition.Code, l.askForTopic("__transaction_state").ErrorCode)
		reserved := newTopic{Topic: "__share_group_state", NumPartitions: -1, ReplicationFactor: -1}
		expiring := newTopic{Topic: topicname.Offsets, NumPartitions: -1, ReplicationFactor: -1}
		expiring.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("delete")}}
		for _, validateOnly := range []bool{true, false} {
			require.Equal(t, []error{kerr.InvalidRequest, kerr.InvalidConfig}, l.create(7, validateOnly, reserved, expiring))
		}

		feed := l.askForTopic(topicname.Offsets)
		require.True(t, feed.IsInternal)
		require.Len(t, feed.Partitions, 50)
		produced := l.ask(&kmsg.ProduceRequest{Version: 9, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: topicname.Offsets, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchtest.Of(1, nil)}}},
		}})
		require.Equal(t, kerr.InvalidTopicException.Code, produced.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		trimmed := l.ask(&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: topicname.Offsets, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
		}})
		require.Equal(t, kerr.InvalidTopicException.Code, trimmed.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode)
		grown := l.ask(&kmsg.CreatePartitionsRequest{
			ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topicname.Offsets, Count: 51}},
		})
		require.Equal(t, kerr.InvalidPartitions.Code, grown.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode)
		altered := l.ask(&kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topicname.Offsets,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Value: new("delete")}},
		}}})
		require.Equal(t, kerr.InvalidConfig.Code, altered.(*kmsg.AlterConfigsResponse).Resources[0].ErrorCode)
	})
}

func TestTheFeedIsTheOnlyInternalTopicThatIsCreatedAutomatically(t *testing.T) {
	require.True(t, mayAutoCreate(topicname.Offsets))
	require.False(t, mayAutoCreate("__transaction_state"))
	require.True(t, mayAutoCreate("__other"))
}
