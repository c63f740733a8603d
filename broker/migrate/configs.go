package migrate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// keyTimestampDifference stood for both limits of a timestamp until Kafka 3.6.
const keyTimestampDifference = "message.timestamp.difference.max.ms"

var (
	// copiedKeys are those that a copy gets from its source. The others would have no effect here.
	copiedKeys = effectiveKeys()
	// followedKeys are read from the source.
	followedKeys = append(effectiveKeys(), keyTimestampDifference)
)

// effectiveKeys leaves out those of tables. A table's files stay with its cluster, and the copy can get one after its migration.
func effectiveKeys() []string {
	return filter(topicconfig.Names(), func(name string) bool {
		return topicconfig.Find(name).Effective && !strings.HasPrefix(name, "table.")
	})
}

// copiedConfig is the config of a copy. It includes the source's defaults where ours differ, or seven days of retention would
// become unlimited. While a fence hides the source's values, the copy keeps its present ones.
func copiedConfig(source admin.Config, present map[string]string) map[string]string {
	values := ops.CleanTopicConfig(source.Values)
	if both := values[keyTimestampDifference]; both != "" {
		for _, key := range []string{topicconfig.TimestampAfterMaxMs.Name, topicconfig.TimestampBeforeMaxMs.Name} {
			values[key] = cmp.Or(values[key], both)
		}
	}
	if topicconfig.RetentionBytes.Of(values) < -1 { // Kafka takes any negative size for no limit
		values[topicconfig.RetentionBytes.Name] = "-1"
	}
	config := map[string]string{}
	for _, key := range copiedKeys {
		value, wanted := values[key]
		_, own := source.Own[key]
		// A key whose default depends on the broker is always set, since the brokers here may have another one.
		declared := topicconfig.Find(key)
		wanted = wanted && (own || value != declared.Default || declared.DefaultsByBroker)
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
	for _, key := range copiedKeys {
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
