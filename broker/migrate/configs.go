package migrate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// keyTimestampDifference stood for both limits of a timestamp until Kafka 3.6.
const keyTimestampDifference = "message.timestamp.difference.max.ms"

var (
	// copiedKeys are those that a copy gets from its source. The others would have no effect here.
	copiedKeys = filter(topicconfig.Names(), func(name string) bool { return topicconfig.Find(name).Migrates() })
	// followedKeys are read from the source.
	followedKeys = append(slices.Clone(copiedKeys), keyTimestampDifference)
)

// copyConfig is the config of a copy, in two layers.
type copyConfig struct {
	own      map[string]string // what the topic sets itself at the source
	defaults map[string]string // those of the source's brokers, where ours may differ
}

// configOfCopy includes the source's defaults, or seven days of retention would become unlimited. present is the copy, or a zero value
// for a new one. It supplies what the source hides: the values behind a fence, and some defaults that the topic overrides.
func configOfCopy(source admin.Config, present *ops.TopicInfo) copyConfig {
	values := cleanValues(source.Values)
	overridden := cleanValues(source.Overridden)
	config := copyConfig{own: map[string]string{}, defaults: map[string]string{}}
	for _, name := range keysToCopy(values) {
		value, isKnown := values[name]
		_, isOwn := source.Own[name]
		if source.Fenced() && admin.Fence[name] != "" {
			value, isKnown = present.Config[name]
			isOwn = !slices.Contains(present.Inherited, name)
		}
		switch {
		case !isKnown:
		case isOwn:
			config.own[name] = value
			config.inheritOverridden(name, overridden, present.Defaults)
		default:
			config.inherit(name, value)
		}
	}
	return config
}

// inherit leaves out a default that is ours too. One that depends on the broker is kept, since the brokers here may have another.
func (c copyConfig) inherit(name, value string) {
	if key := topicconfig.Find(name); value != key.Default || key.DefaultsByBroker {
		c.defaults[name] = value
	}
}

// inheritOverridden takes the first valid default. An invalid one is no reason to refuse the topic, since it does not apply.
func (c copyConfig) inheritOverridden(name string, candidates ...map[string]string) {
	for _, defaults := range candidates {
		if value, isKnown := defaults[name]; isKnown && topicconfig.Find(name).IsValid(value) {
			c.inherit(name, value)
			return
		}
	}
}

// values returns the values that apply.
func (c copyConfig) values() map[string]string {
	values := maps.Clone(c.defaults)
	maps.Copy(values, c.own)
	return values
}

// inheritedKeys returns the keys whose default applies, in order.
func (c copyConfig) inheritedKeys() []string {
	return filter(slices.Sorted(maps.Keys(c.defaults)), func(name string) bool {
		_, isOwn := c.own[name]
		return !isOwn
	})
}

// cleanValues returns the source's values in the spelling of this cluster.
func cleanValues(source map[string]string) map[string]string {
	values := ops.CleanTopicConfig(source)
	if both := values[keyTimestampDifference]; both != "" {
		for _, key := range []string{topicconfig.TimestampAfterMaxMs.Name, topicconfig.TimestampBeforeMaxMs.Name} {
			values[key] = cmp.Or(values[key], both)
		}
	}
	for _, limit := range []topicconfig.Typed[int64]{topicconfig.RetentionBytes, topicconfig.RetentionMs} {
		if limit.Of(values) < -1 { // Kafka takes any negative value for no limit
			values[limit.Name] = "-1"
		}
	}
	return values
}

// keysToCopy leaves out a schema validation with a subject name strategy that is unknown here, because any other strategy
// would reject the topic's records.
func keysToCopy(values map[string]string) []string {
	var unsupported []string
	for _, validation := range []topicconfig.SchemaValidation{topicconfig.KeySchema, topicconfig.ValueSchema} {
		if !validation.Strategy.IsValid(validation.Strategy.Text(values)) {
			unsupported = append(unsupported, validation.Enable.Name, validation.Strategy.Name)
		}
	}
	return filter(copiedKeys, func(name string) bool { return !slices.Contains(unsupported, name) })
}

// skippedKeys are those that a topic sets at the source, and its copy does not get.
func skippedKeys(source admin.Config) []string {
	copied := append(keysToCopy(cleanValues(source.Values)), keyTimestampDifference)
	return filter(slices.Sorted(maps.Keys(source.Own)), func(key string) bool { return !slices.Contains(copied, key) })
}

// ownsDefaults reports whether a copy was made below feature level 10. An upgrade leaves its configs as they are.
func ownsDefaults(t *ops.TopicInfo, config copyConfig) bool {
	isOwn := func(key string) bool { _, has := t.Config[key]; return has }
	return len(t.Defaults) == 0 && slices.ContainsFunc(slices.Collect(maps.Keys(config.defaults)), isOwn)
}

// mirror gives a copy the partitions and configs of its source, and creates it if need be.
func (c *Controller) mirror(ctx context.Context, t *ops.TopicInfo, source *admin.Topic) error {
	config := configOfCopy(source.Config, t)
	if ownsDefaults(t, config) {
		config = copyConfig{own: config.values()}
	}
	change := ops.CreateTopic{
		TopicID: t.TopicID, TopicName: t.TopicName, NumPartitions: int32(len(source.Partitions)),
		SourceClusterID: t.Migration.SourceClusterID, SourceTopicID: t.Migration.SourceTopicID,
		Config: config.own, SourceDefaults: config.defaults,
	}
	changed := int64(change.NumPartitions) > t.Partitions || !maps.Equal(config.defaults, t.Defaults)
	for _, key := range copiedKeys {
		old, had := t.Config[key]
		had = had && !slices.Contains(t.Inherited, key)
		value, has := change.Config[key]
		differs := has && old != value
		changed = changed || had != has || differs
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
