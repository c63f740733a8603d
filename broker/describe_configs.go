package broker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/configdoc"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

var topicKeyNames = slices.Sorted(maps.Keys(topicKeys))

var configTypes = map[ops.ConfigKind]kmsg.ConfigType{
	ops.BoolConfig: kmsg.ConfigTypeBoolean, ops.TextConfig: kmsg.ConfigTypeString, ops.IntConfig: kmsg.ConfigTypeInt,
	ops.LongConfig: kmsg.ConfigTypeLong, ops.DoubleConfig: kmsg.ConfigTypeDouble, ops.ListConfig: kmsg.ConfigTypeList,
}

// describeConfigs shows the configs of topics, of groups, and of this broker.
func (b *Broker) describeConfigs(ctx context.Context, c *call, r *kmsg.DescribeConfigsRequest) *describedConfigs {
	response := &describedConfigs{Version: r.Version}
	resources := distinct(r.Resources, func(r *kmsg.DescribeConfigsRequestResource) configResource {
		return configResource{r.ResourceType, r.ResourceName}
	})
	var topicNames []string
	for _, asked := range resources {
		if asked.ResourceType == kmsg.ConfigResourceTypeTopic && c.seesTopic(asked.ResourceName) {
			topicNames = append(topicNames, asked.ResourceName)
		}
	}
	c.lookup.LoadCurrent(ctx, b.topics, topicNames)
	topics := &topicDescriber{config: &b.config}
	for _, asked := range resources {
		entries, v := b.configsOf(ctx, c, topics, asked.ResourceType, asked.ResourceName)
		if len(asked.ConfigNames) > 0 {
			entries = slices.DeleteFunc(entries, func(e configEntry) bool { return !slices.Contains(asked.ConfigNames, e.Name) })
		}
		for i := 0; i < len(entries) && !r.IncludeSynonyms; i++ {
			entries[i].ConfigSynonyms = nil
		}
		for i := 0; i < len(entries) && r.IncludeDocumentation; i++ {
			entries[i].Documentation = new(configdoc.Of(asked.ResourceType, entries[i].Name))
		}
		size := response.add(kmsg.DescribeConfigsResponseResource{
			ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
			ErrorCode: v.code, ErrorMessage: v.message, Configs: entries})
		c.reserve(ctx, 0, size)
	}
	return response
}

// configsOf returns the entries of a resource, which are valid until the next use of topics.
func (b *Broker) configsOf(
	ctx context.Context, c *call, topics *topicDescriber, kind kmsg.ConfigResourceType, name string,
) ([]configEntry, itemStatus) {
	if v := c.authorizeConfig(kind, name); v.code != 0 {
		return nil, v
	}
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		if err := ops.CheckTopicName(name); err != nil {
			return nil, errorStatus(kerr.InvalidTopicException, err.Message)
		}
		info, v := b.existingTopic(ctx, c, name)
		if info == nil {
			return nil, v
		}
		return topics.entries(info), v
	case kmsg.ConfigResourceTypeBroker:
		id, _ := b.brokers.Self()
		if asked, err := strconv.ParseInt(name, 10, 32); err == nil && b.hasOwnAddress(c, b.viewOf(ctx, c).ByID(int32(asked))) {
			id = int32(asked) // the client has no other way to that broker
		}
		if name == "" { // the defaults that were set for all brokers while they run: there are none
			return nil, itemStatus{}
		} else if name != strconv.Itoa(int(id)) {
			return nil, errorStatus(kerr.InvalidRequest, fmt.Sprintf("this is broker %d; each broker describes only its own config", id))
		}
		return b.brokerEntries(ctx, id), itemStatus{}
	case kmsg.ConfigResourceTypeGroupConfig:
		return b.groupEntries(ctx, name)
	case kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics:
		return nil, itemStatus{}
	default:
		return nil, errorStatus(kerr.InvalidRequest, "unknown resource type")
	}
}

// topicEntries returns all keys of a topic's config.
func (c *Config) topicEntries(topic *ops.TopicInfo) []configEntry {
	return (&topicDescriber{config: c}).entries(topic)
}

// topicDescriber builds the config entries of many topics. Topics set few keys, so the entries of the other keys are built once.
type topicDescriber struct {
	config *Config
	unset  []configEntry // of a topic without a config, sorted by name
	buffer []configEntry
}

// entries returns all keys of a topic's config, sorted by name. An obsolete key appears only if it is set. The next call reuses the slice.
func (d *topicDescriber) entries(topic *ops.TopicInfo) []configEntry {
	if d.unset == nil {
		for _, name := range topicKeyNames {
			if !topicconfig.Find(name).Obsolete {
				d.unset = append(d.unset, d.config.topicEntry(&ops.TopicInfo{}, name))
			}
		}
	}
	d.buffer = append(d.buffer[:0], d.unset...)
	for _, config := range []map[string]string{topic.Config, topic.Defaults} {
		for name := range config {
			_, isKnown := topicKeys[name]
			_, isSet := topic.Config[name]
			at, isListed := slices.BinarySearchFunc(d.buffer, name, compareName)
			if isListed {
				d.buffer[at] = d.config.topicEntry(topic, name)
			} else if isKnown && isSet {
				d.buffer = slices.Insert(d.buffer, at, d.config.topicEntry(topic, name))
			}
		}
	}
	return d.buffer
}

func compareName(e configEntry, name string) int { return cmp.Compare(e.Name, name) }

// topicEntry describes one key of a topic's config. A key that was set is marked so, even if it equals the default: MirrorMaker copies
// only those, and another cluster has other defaults.
func (c *Config) topicEntry(topic *ops.TopicInfo, name string) configEntry {
	fallback := c.topicValue(topic.Defaults, name)
	source := kmsg.ConfigSourceDefaultConfig
	if fallback != topicKeys[name].Default {
		source = kmsg.ConfigSourceStaticBrokerConfig
	}
	e := configEntry{Name: name, Value: &fallback, Source: source, ConfigType: configTypes[topicKeys[name].Kind]}
	if value, set := topic.Config[name]; set && !slices.Contains(topic.Inherited, name) {
		e.Value = &value
		e.Source = kmsg.ConfigSourceDynamicTopicConfig
		e.ConfigSynonyms = []configSynonym{{Name: name, Value: e.Value, Source: e.Source}}
	}
	if synonym := topicconfig.Find(name).BrokerKey; synonym != "" {
		e.ConfigSynonyms = append(e.ConfigSynonyms, configSynonym{Name: synonym, Value: &fallback, Source: source})
	}
	return e
}
