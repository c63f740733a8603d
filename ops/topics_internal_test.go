package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var offsetsFeed = ops.CreateTopic{TopicID: store.TopicID{1}, TopicName: topicname.Offsets, NumPartitions: 2}

func (n *node) createsTopic(want ops.Code, topic ops.CreateTopic, change func(*ops.CreateTopic)) {
	n.t.Helper()
	if change != nil {
		change(&topic)
	}
	result := n.takes(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}, startMs).(*ops.CreateTopicsResponse).Topics[0]
	require.Equal(n.t, want, result.Error, result.Message)
}

func (n *node) offsetsTopic() ops.TopicInfo {
	return n.takes(&ops.DescribeTopicRequest{TopicName: topicname.Offsets}, startMs).(*ops.DescribeTopicResponse).TopicInfo
}

func (n *node) appendsAs(uploader int32) ops.Code {
	request := &ops.CommitFileRequest{
		ObjectKey: fmt.Sprint("object-", len(n.log)), Format: 1, UploaderBrokerID: uploader, FileSize: 100,
		Batches: []ops.CommitBatch{ops.PlainBatch(offsetsFeed.TopicID, 0, 1).At(0, 100)},
	}
	return n.takes(request, startMs).(*ops.CommitFileResponse).Batches[0].Error
}

func (n *node) undeletesAs(id store.TopicID, name string) ops.Code {
	n.takes(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}}, startMs)
	return n.takes(&ops.UndeleteTopicRequest{TopicID: id, TopicName: name}, startMs).(*ops.UndeleteTopicResponse).Error
}

func TestTheOffsetsFeedIsCompactedAndReadOnly(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	n.level(ops.OffsetsFeedLevel)
	deletes := func(t *ops.CreateTopic) { t.Config = map[string]string{"cleanup.policy": "compact,delete"} }
	n.createsTopic(ops.InvalidConfig, offsetsFeed, deletes)
	n.createsTopic(ops.InvalidRequest, offsetsFeed, func(t *ops.CreateTopic) { t.FirstPartition = 1 })
	n.createsTopic(ops.InvalidRequest, offsetsFeed, func(t *ops.CreateTopic) { t.SourceClusterID = "source" })
	n.createsTopic(ops.None, offsetsFeed, nil)
	n.createsTopic(ops.None, offsetsFeed, nil)
	n.createsTopic(ops.InvalidConfig, offsetsFeed, deletes)
	n.createsTopic(ops.InvalidConfig, offsetsFeed, func(t *ops.CreateTopic) { t.Config = map[string]string{"table.enable": "true"} })
	n.createsTopic(ops.InvalidRequest, offsetsFeed, func(t *ops.CreateTopic) { t.NumPartitions++ })
	require.Equal(t, map[string]string{"cleanup.policy": "compact", "segment.bytes": "4194304"}, n.offsetsTopic().Config)
	n.createsTopic(ops.None, offsetsFeed, func(t *ops.CreateTopic) { t.Unset = []string{"cleanup.policy", "segment.bytes"} })

	require.Equal(t, ops.InvalidRequest, n.undeletesAs(offsetsFeed.TopicID, "other"))
	require.Equal(t, ops.None, n.undeletesAs(offsetsFeed.TopicID, ""))
	n.reopen()
	topic := n.offsetsTopic()
	require.True(t, topic.OffsetsFeed)
	require.Equal(t, "diskless", topic.Origin)
	require.NotZero(t, topic.CompactedSince)
	require.Equal(t, map[string]string{"cleanup.policy": "compact"}, topic.Config)

	require.Equal(t, ops.InvalidRequest, n.appendsAs(1))
	require.Equal(t, ops.InvalidRequest, n.appendsAs(-1))
	require.Equal(t, ops.None, n.appendsAs(ops.OffsetsFeedUploader))
}

func TestTheOffsetsFeedNeedsCompaction(t *testing.T) {
	settings := ops.DefaultSettings()
	settings.Compaction = false
	n := newNode(t, settings)
	n.level(ops.OffsetsFeedLevel)
	n.createsTopic(ops.InvalidRequest, offsetsFeed, nil)
}

func TestInternalNamesAreReservedAndEarlierTopicsStay(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	n.level(ops.OffsetsFeedLevel - 1)
	earlier := ops.CreateTopic{TopicID: store.TopicID{2}, TopicName: "__transaction_state", NumPartitions: 1}
	n.createsTopic(ops.None, offsetsFeed, nil)
	n.createsTopic(ops.None, earlier, nil)

	n.level(ops.OffsetsFeedLevel)
	for _, topic := range []ops.CreateTopic{offsetsFeed, earlier} {
		n.createsTopic(ops.None, topic, func(t *ops.CreateTopic) { t.NumPartitions++ })
		require.Equal(t, ops.None, n.undeletesAs(topic.TopicID, ""))
	}
	require.False(t, n.offsetsTopic().OffsetsFeed)
	require.Zero(t, n.offsetsTopic().CompactedSince)
	require.Equal(t, ops.None, n.appendsAs(1))

	require.Equal(t, ops.None, n.undeletesAs(offsetsFeed.TopicID, "kept"))
	require.Equal(t, ops.InvalidRequest, n.undeletesAs(earlier.TopicID, topicname.Offsets))
	for _, name := range []string{"__transaction_state", "__share_group_state", "__cluster_metadata"} {
		n.createsTopic(ops.InvalidRequest, ops.CreateTopic{TopicID: store.TopicID{3}, TopicName: name, NumPartitions: 1}, nil)
	}
}
