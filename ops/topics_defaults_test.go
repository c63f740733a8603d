package ops_test

import (
	"fmt"
	"strings"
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

func TestUnsetRetentionGoesBackToADefaultThatIsNeverShorter(t *testing.T) {
	const key = "retention.ms"
	n := play(t, ops.DefaultSettings())
	// change sets the key, or unsets it for "", under a default. It returns the value, marked if it is inherited.
	change := func(id byte, defaultMs int64, value string) string {
		n.settings.NewTopics.RetentionMs = defaultMs
		topic := ops.CreateTopic{TopicID: store.TopicID{1, id}, TopicName: fmt.Sprint("t", id), NumPartitions: 1, Unset: []string{key}}
		if value != "" {
			topic.Config, topic.Unset = map[string]string{key: value}, nil
		}
		_, err := n.run(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}, startMs)
		require.NoError(t, err)
		var row store.Topic
		require.NoError(t, n.store.View(func(tx *store.ReadTx) (err error) { row, _, err = tx.Topic(topic.TopicID); return err }))
		return row.Config[key] + strings.Repeat(" inherited", len(row.Inherited))
	}
	n.level(ops.InheritedConfigLevel - 1)
	require.Equal(t, "900", change(1, 50, "900"))
	n.level(ops.InheritedConfigLevel)
	require.Empty(t, change(1, 50, ""), "a topic from before the upgrade")
	require.Equal(t, "900", change(2, 0, "900"))
	require.Empty(t, change(2, 50, ""), "a topic from before the default")

	for i, step := range []struct {
		defaultMs   int64
		value, want string
	}{
		{50, "", "50 inherited"}, {9, "", "50 inherited"}, {0, "", "50 inherited"},
		{50, "50", "50"}, {9, "", "50 inherited"},
		{9, "900", "900"}, {100, "", "100 inherited"},
		{0, "900", "900"}, {0, "", ""}, {50, "", ""},
	} {
		require.Equal(t, step.want, change(3, step.defaultMs, step.value), "step %d", i)
	}
}
