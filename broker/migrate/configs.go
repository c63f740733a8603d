package migrate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/configeffect"
	"github.com/cpnode/cpnode/ops"
)

const (
	keyRetentionMs     = "retention.ms"
	keyRetentionBytes  = "retention.bytes"
	keyTimestampAfter  = "message.timestamp.after.max.ms"
	keyTimestampBefore = "message.timestamp.before.max.ms"
	// keyTimestampDifference stood for both until Kafka 3.6.
	keyTimestampDifference = "message.timestamp.difference.max.ms"
)

var (
	// followedKeys are read from the source. The others would have no effect here.
	followedKeys = append(slices.Clone(configeffect.Keys), keyTimestampDifference)
	// keysWithBrokerDefault are always set on a copy, since each broker may have its own default.
	keysWithBrokerDefault = []string{"max.message.bytes", keyTimestampAfter}

	topicKeys = ops.TopicConfigKeys()
)

// copiedConfig is the config of a copy. It includes the source's defaults where ours differ, or seven days of retention would
// become unlimited. While a fence hides the source's values, the copy keeps its present ones.
func copiedConfig(source admin.Config, present map[string]string) map[string]string {
	values := ops.CleanTopicConfig(source.Values)
	if both := values[keyTimestampDifference]; both != "" {
		values[keyTimestampAfter] = cmp.Or(values[keyTimestampAfter], both)
		values[keyTimestampBefore] = cmp.Or(values[keyTimestampBefore], both)
	}
	if strings.HasPrefix(values[keyRetentionBytes], "-") { // Kafka takes any negative size for no limit
		values[keyRetentionBytes] = "-1"
	}
	config := map[string]string{}
	for _, key := range configeffect.Keys {
		value, wanted := values[key]
		_, own := source.Own[key]
		wanted = wanted && (own || value != topicKeys[key].Default || slices.Contains(keysWithBrokerDefault, key))
		if source.Fenced() && admin.Fence[key] != "" {
			value, wanted = present[key]
		}
		if wanted {
			config[key] = value
		}
	}
	return config
}

// skippedKeys are those that a topic sets at the source, and its copy does not get.
func skippedKeys(source admin.Config) []string {
	return filter(slices.Sorted(maps.Keys(source.Own)), func(key string) bool { return !slices.Contains(followedKeys, key) })
}

// mirror gives a copy the partitions and configs of its source, and creates it if need be.
func (c *Controller) mirror(ctx context.Context, t *ops.TopicInfo, source *admin.Topic) error {
	change := ops.CreateTopic{
		TopicID: t.TopicID, TopicName: t.TopicName, NumPartitions: int32(len(source.Partitions)),
		SourceClusterID: t.Migration.SourceClusterID, SourceTopicID: t.Migration.SourceTopicID,
		Config: copiedConfig(source.Config, t.Config),
	}
	changed := int64(change.NumPartitions) > t.Partitions
	for _, key := range configeffect.Keys {
		old, had := t.Config[key]
		value, has := change.Config[key]
		changed = changed || had != has || old != value
		if had && !has {
			change.Unset = append(change.Unset, key)
		}
	}
	if !changed {
		return nil
	}
	response, err := c.plane.CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{change}})
	if err != nil {
		return err
	}
	return rejected(t, response.Topics[0].Error, response.Topics[0].Message)
}
