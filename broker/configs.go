package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// topicKeys are what the config of a topic may have.
var topicKeys = ops.TopicConfigKeys()

// forever stands for a time without limit.
const forever = 100 * 365 * 24 * time.Hour

// accepted is what a topic's own config says of records that are sent to it, and the broker's
// where it says nothing.
type accepted struct {
	maxBytes      int
	ahead, behind time.Duration
	appendTime    bool // records get the time of their commit
}

func (c *Config) accepted(topic map[string]string) accepted {
	a := accepted{maxBytes: c.MaxMessageBytes, ahead: c.MaxTimestampAhead, behind: forever}
	if len(topic) == 0 {
		return a
	}
	if n, err := strconv.Atoi(topic["max.message.bytes"]); err == nil {
		a.maxBytes = n
	}
	setMillis(&a.ahead, topic["message.timestamp.after.max.ms"])
	setMillis(&a.behind, topic["message.timestamp.before.max.ms"])
	a.appendTime = topic["message.timestamp.type"] == "LogAppendTime"
	return a
}

// setMillis sets d to what is configured, if anything is.
func setMillis(d *time.Duration, configured string) {
	if ms, err := strconv.ParseInt(configured, 10, 64); err == nil {
		*d = time.Duration(min(ms, forever.Milliseconds())) * time.Millisecond
	}
}

// describeConfigs shows the config of topics. Brokers have none that clients may see.
func (b *Broker) describeConfigs(ctx context.Context, c *call, r *kmsg.DescribeConfigsRequest) *kmsg.DescribeConfigsResponse {
	response := kmsg.NewPtrDescribeConfigsResponse()
	for i := range r.Resources {
		asked := &r.Resources[i]
		answer := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		answer.ErrorCode, answer.ErrorMessage = c.configRefusal(asked.ResourceType, asked.ResourceName)
		if answer.ErrorCode == 0 && asked.ResourceType == kmsg.ConfigResourceTypeTopic {
			info, code, why := b.configured(ctx, asked.ResourceType, asked.ResourceName)
			if answer.ErrorCode, answer.ErrorMessage = code, why; info != nil {
				answer.Configs = describedConfig(info.Config, asked.ConfigNames)
			}
		}
		response.Resources = append(response.Resources, answer)
	}
	return response
}

var configTypes = map[ops.ConfigKind]kmsg.ConfigType{
	ops.BoolConfig: kmsg.ConfigTypeBoolean, ops.TextConfig: kmsg.ConfigTypeString, ops.IntConfig: kmsg.ConfigTypeInt,
	ops.LongConfig: kmsg.ConfigTypeLong, ops.DoubleConfig: kmsg.ConfigTypeDouble, ops.ListConfig: kmsg.ConfigTypeList,
}

// describedConfig is the asked keys of a topic's config; nil asks for all.
func describedConfig(config map[string]string, asked []string) []kmsg.DescribeConfigsResponseResourceConfig {
	var all []kmsg.DescribeConfigsResponseResourceConfig
	for _, name := range slices.Sorted(maps.Keys(topicKeys)) {
		if asked != nil && !slices.Contains(asked, name) {
			continue
		}
		key := topicKeys[name]
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		value, set := config[name]
		c.Name, c.Source, c.ConfigType = name, kmsg.ConfigSourceDynamicTopicConfig, configTypes[key.Kind]
		if !set || value == key.Default {
			value, c.Source, c.IsDefault = key.Default, kmsg.ConfigSourceDefaultConfig, true
		}
		c.Value = &value
		all = append(all, c)
	}
	return all
}

// configured is the topic that a change of configs names.
func (b *Broker) configured(ctx context.Context, kind kmsg.ConfigResourceType, name string) (info *ops.TopicInfo, code int16, why *string) {
	if kind != kmsg.ConfigResourceTypeTopic {
		return nil, kerr.InvalidRequest.Code, new("only topics have configs that clients can change; those of a node are in its own configuration")
	}
	info, err := b.topics.Current(ctx, name, store.TopicID{})
	switch {
	case err != nil:
		return nil, failure(err), new(err.Error())
	case info == nil:
		return nil, kerr.UnknownTopicOrPartition.Code, new("there is no such topic")
	}
	return info, 0, nil
}

// incrementalAlterConfigs changes the config of topics, key by key.
func (b *Broker) incrementalAlterConfigs(ctx context.Context, c *call, r *kmsg.IncrementalAlterConfigsRequest) *kmsg.IncrementalAlterConfigsResponse {
	response := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for i := range r.Resources {
		asked := &r.Resources[i]
		answer := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		answer.ErrorCode, answer.ErrorMessage = b.alter(ctx, c, asked.ResourceType, asked.ResourceName, r.ValidateOnly, func(info *ops.TopicInfo) (map[string]string, string) {
			return altered(asked, info.Config)
		})
		response.Resources = append(response.Resources, answer)
	}
	return response
}

// alterConfigs sets the config of topics; what a request does not name goes back to its default.
func (b *Broker) alterConfigs(ctx context.Context, c *call, r *kmsg.AlterConfigsRequest) *kmsg.AlterConfigsResponse {
	response := kmsg.NewPtrAlterConfigsResponse()
	for i := range r.Resources {
		asked := &r.Resources[i]
		answer := kmsg.AlterConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		answer.ErrorCode, answer.ErrorMessage = b.alter(ctx, c, asked.ResourceType, asked.ResourceName, r.ValidateOnly, func(info *ops.TopicInfo) (map[string]string, string) {
			config := map[string]string{}
			for name := range info.Config {
				if key := topicKeys[name]; !key.Fixed {
					config[name] = key.Default
				}
			}
			for _, c := range asked.Configs {
				if c.Value != nil {
					config[c.Name] = *c.Value
				}
			}
			return config, ""
		})
		response.Resources = append(response.Resources, answer)
	}
	return response
}

// alter gives a topic the config that change makes of it, or says what is wrong.
func (b *Broker) alter(ctx context.Context, c *call, kind kmsg.ConfigResourceType, name string, validateOnly bool, change func(*ops.TopicInfo) (config map[string]string, wrong string)) (code int16, why *string) {
	if code, why = c.configRefusal(kind, name); code != 0 {
		return code, why
	}
	info, code, why := b.configured(ctx, kind, name)
	if info == nil {
		return code, why
	}
	config, wrong := change(info)
	if config = ops.CleanTopicConfig(config); wrong == "" {
		wrong = wrongConfig(info, config)
	}
	if wrong != "" {
		return kerr.InvalidConfig.Code, &wrong
	}
	if validateOnly {
		return 0, nil
	}
	code, why = b.change(ctx, info, int32(info.Partitions), config)
	c.audit(code, "topic %q, config %v", name, config)
	return code, why
}

// wrongConfig is what the control plane will say of a config.
func wrongConfig(info *ops.TopicInfo, config map[string]string) string {
	r := &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: info.TopicID, TopicName: info.TopicName, Config: config}}}
	if err := r.Validate(ops.DefaultLimits()); err != nil {
		return err.Error()
	}
	return ""
}

// altered is what keys are to be set to, given the present config, or which of them cannot be.
func altered(r *kmsg.IncrementalAlterConfigsRequestResource, present map[string]string) (config map[string]string, wrong string) {
	config = map[string]string{}
	for _, c := range r.Configs {
		key, known := topicKeys[c.Name]
		list := c.Value != nil && key.Kind == ops.ListConfig
		switch {
		case c.Op == kmsg.IncrementalAlterConfigOpDelete && known:
			config[c.Name] = key.Default
		case c.Op == kmsg.IncrementalAlterConfigOpSet && c.Value != nil:
			config[c.Name] = *c.Value
		case c.Op == kmsg.IncrementalAlterConfigOpAppend && list:
			config[c.Name] = listed(present, c.Name, *c.Value, true)
		case c.Op == kmsg.IncrementalAlterConfigOpSubtract && list:
			config[c.Name] = listed(present, c.Name, *c.Value, false)
		default:
			return nil, fmt.Sprintf("%s: can be set and deleted, and a list appended to and subtracted from", c.Name)
		}
	}
	return config, ""
}

// listed is a list of words with the given ones in it, or not.
func listed(config map[string]string, name, given string, in bool) string {
	value, set := config[name]
	if !set {
		value = topicKeys[name].Default
	}
	named := strings.Fields(strings.ReplaceAll(given, ",", " "))
	words := slices.DeleteFunc(strings.Split(value, ","), func(w string) bool { return w == "" || slices.Contains(named, w) })
	if in {
		words = append(words, named...)
	}
	return strings.Join(words, ",")
}
