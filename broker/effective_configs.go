package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
)

var configSources = map[kmsg.ConfigSource]string{
	kmsg.ConfigSourceDynamicTopicConfig: "topic", kmsg.ConfigSourceGroupConfig: "group",
	kmsg.ConfigSourceStaticBrokerConfig: "broker", kmsg.ConfigSourceDefaultConfig: "default",
}

// EffectiveTopicConfig returns what DescribeConfigs says of a topic.
func (c *Config) EffectiveTopicConfig(topic *ops.TopicInfo) []console.Config {
	return consoleConfigs(c.topicEntries(topic))
}

// EffectiveGroupConfig returns what DescribeConfigs says of a group that has set these keys.
func (c *Config) EffectiveGroupConfig(set map[string]string) []console.Config {
	return consoleConfigs(c.groupConfigEntries(set))
}

// EffectiveConfig returns what DescribeConfigs says of this broker.
func (b *Broker) EffectiveConfig() []console.Config {
	id, _ := b.brokers.Self()
	return consoleConfigs(b.brokerEntries(context.Background(), id))
}

func consoleConfigs(entries []configEntry) []console.Config {
	configs := make([]console.Config, len(entries))
	for i, e := range entries {
		configs[i] = console.Config{Name: e.Name, Value: *e.Value, Source: configSources[e.Source]}
	}
	return configs
}
