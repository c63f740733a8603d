package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestDefaultsAreCopiedIntoNewTopicsOnly(t *testing.T) {
	type config = map[string]string
	n := play(t, ops.DefaultSettings())
	put := func(id byte, partitions int32, given config) config {
		topic := ops.CreateTopic{TopicID: store.TopicID{1, id}, TopicName: fmt.Sprint("t", id), NumPartitions: partitions, Config: given}
		_, err := n.run(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}, startMs)
		require.NoError(t, err)
		var row store.Topic
		require.NoError(t, n.store.View(func(tx *store.ReadTx) (err error) { row, _, err = tx.Topic(topic.TopicID); return err }))
		return row.Config
	}
	n.settings.NewTopics = ops.TopicDefaults{RetentionMs: 5, RetentionBytes: 6}
	require.Empty(t, put(1, 1, nil), "earlier releases could not apply the entry")

	n.level(ops.TopicDefaultsLevel)
	require.Empty(t, put(1, 2, nil), "it existed")
	require.Equal(t, config{"retention.ms": "5", "retention.bytes": "6"}, put(2, 1, nil))
	require.Equal(t, config{"retention.ms": "-1", "retention.bytes": "6"}, put(3, 1, config{"retention.ms": "-1"}))
	require.Equal(t, config{"cleanup.policy": "compact"}, put(4, 1, config{"cleanup.policy": "compact"}))
	require.Equal(t, "5", put(5, 1, config{"cleanup.policy": "compact,delete"})["retention.ms"])

	n.settings.NewTopics = ops.TopicDefaults{RetentionMs: 7, RetentionBytes: -1}
	require.Equal(t, config{"retention.ms": "5", "retention.bytes": "6"}, put(2, 2, nil))
	require.Equal(t, config{"retention.ms": "7"}, put(6, 1, nil))
}
