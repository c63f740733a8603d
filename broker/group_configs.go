package broker

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
)

// groupConfig is what was set for a group, which need not exist.
func (b *Broker) groupConfig(ctx context.Context, id string) (map[string]string, itemStatus) {
	if id == "" || !group.ValidID(id) {
		return nil, errorStatus(kerr.InvalidRequest, "a group id of 1 to 1024 bytes of UTF-8 is required")
	}
	found, err := b.plane.ListGroupConfigs(ctx, &ops.ListGroupConfigsRequest{GroupIDs: []string{id}})
	switch {
	case err != nil:
		return nil, planeErrorStatus(err)
	case len(found.Groups) == 0:
		return map[string]string{}, itemStatus{}
	}
	return found.Groups[0].Config, itemStatus{}
}

// groupEntries are all keys of a group's config.
func (b *Broker) groupEntries(ctx context.Context, id string) ([]configEntry, itemStatus) {
	config, v := b.groupConfig(ctx, id)
	if v.code != 0 {
		return nil, v
	}
	return b.config.groupConfigEntries(config), v
}

func isStreamsKey(key string) bool { return strings.HasPrefix(key, "streams.") }

// isWarmupKey reports whether a key prepares for warm-up tasks. Kafka describes these only where they are set.
func isWarmupKey(key string) bool {
	return key == ops.StreamsWarmupReplicas || key == ops.StreamsTaskOffsetInterval || key == ops.StreamsAcceptableRecoveryLag
}

func isShareKey(key string) bool { return strings.HasPrefix(key, "share.") }

func isDeadLetterKey(key string) bool {
	return key == ops.ShareDeadLetterTopic || key == ops.ShareDeadLetterCopy
}

func isBooleanGroupKey(key string) bool {
	return key == ops.ShareRenew || key == ops.ShareDeadLetterCopy || key == ops.StreamsAssignorOffload
}

// groupKeyType returns the type of a key. fallback is that of most keys of its kind.
func groupKeyType(key string, fallback kmsg.ConfigType) kmsg.ConfigType {
	switch {
	case isBooleanGroupKey(key):
		return kmsg.ConfigTypeBoolean
	case key == ops.StreamsAcceptableRecoveryLag:
		return kmsg.ConfigTypeLong
	case key == ops.StreamsRackAwareTags:
		return kmsg.ConfigTypeList
	}
	return fallback
}

// groupNumbers are the node's defaults of the keys that are numbers. The node's own keys begin with "group.".
func (c *Config) groupNumbers() map[string]int64 {
	numbers := c.shareGroups().Default.Keys()
	maps.Copy(numbers, c.streamsGroups().Defaults())
	for key, value := range c.consumerGroups().Default.Keys() {
		numbers[key] = value.Milliseconds()
	}
	return numbers
}

func (c *Config) groupConfigEntries(config map[string]string) (entries []configEntry) {
	builtIn := new(Config).groupNumbers()
	for key, value := range c.groupNumbers() {
		fallback := configSynonym{Name: "group." + key, Value: new(strconv.FormatInt(value, 10)), Source: kmsg.ConfigSourceDefaultConfig}
		if value != builtIn[key] {
			fallback.Source = kmsg.ConfigSourceStaticBrokerConfig
		}
		entries = append(entries, configEntry{Name: key, Value: fallback.Value, Source: fallback.Source,
			ConfigType: groupKeyType(key, kmsg.ConfigTypeInt), ConfigSynonyms: []configSynonym{fallback}})
	}
	choices := group.ShareChoices()
	maps.Copy(choices, group.StreamsChoices())
	choices[ops.ShareDeadLetterTopic] = ""
	choices[ops.ShareDeadLetterCopy] = "false"
	for key, value := range choices {
		entries = append(entries, configEntry{
			Name: key, Value: &value, Source: kmsg.ConfigSourceDefaultConfig, ConfigType: groupKeyType(key, kmsg.ConfigTypeString),
		})
	}
	for i := range entries {
		e := &entries[i]
		if value, set := config[e.Name]; set {
			e.Value = &value
			e.Source = kmsg.ConfigSourceGroupConfig
			e.ConfigSynonyms = slices.Insert(e.ConfigSynonyms, 0, configSynonym{Name: e.Name, Value: e.Value, Source: e.Source})
		}
	}
	entries = slices.DeleteFunc(entries, func(e configEntry) bool {
		return isWarmupKey(e.Name) && e.Source != kmsg.ConfigSourceGroupConfig
	})
	slices.SortFunc(entries, func(x, y configEntry) int { return cmp.Compare(x.Name, y.Name) })
	return entries
}

// CheckGroupConfig returns why a broker rejects the group config that results from adding set to current, or nil.
func (c *Config) CheckGroupConfig(current, set map[string]string) error {
	config := map[string]string{}
	maps.Copy(config, current)
	maps.Copy(config, set)
	consumer := map[string]string{}
	share := map[string]string{}
	streams := map[string]string{}
	for key, value := range config {
		switch {
		case isDeadLetterKey(key):
			if err := ops.CheckGroupConfig(key, value); err != nil {
				return err
			}
		case isStreamsKey(key):
			streams[key] = value
		case isShareKey(key):
			share[key] = value
		default:
			consumer[key] = value
		}
	}
	// Only a new name must have the prefix, so that a change of the prefix does not block a group's other keys.
	return cmp.Or(c.consumerGroups().Check(consumer), c.shareGroups().Check(share), c.streamsGroups().Check(streams),
		c.checkDeadLetterPrefix(set[ops.ShareDeadLetterTopic]))
}

func (b *Broker) changeGroupConfig(ctx context.Context, c *call, change *configChange, validateOnly bool) itemStatus {
	present, v := b.groupConfig(ctx, change.name)
	if v.code != 0 {
		return v
	}
	request := &ops.PutGroupConfigRequest{GroupID: change.name, Config: map[string]string{}}
	for _, op := range change.ops {
		switch op.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			request.Config[op.Name] = canonicalValue(op.Name, *op.Value)
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			return errorStatus(kerr.InvalidConfig, op.Name+": APPEND and SUBTRACT do not apply to group configs; set the whole value")
		}
	}
	for _, key := range slices.Sorted(maps.Keys(present)) {
		if change.replaces || slices.ContainsFunc(change.ops, func(op configOp) bool { return op.Name == key }) {
			delete(present, key)
			request.Unset = append(request.Unset, key)
		}
	}
	maps.Copy(present, request.Config)
	if err := b.config.CheckGroupConfig(present, request.Config); err != nil {
		return errorStatus(kerr.InvalidConfig, errcode.Message(err))
	}
	if validateOnly {
		return v
	}
	if _, err := b.plane.PutGroupConfig(ctx, request); err != nil {
		v = planeErrorStatus(err)
	} else {
		b.holder.Configure(change.name, b.config.shareSettings(present))
	}
	c.audit(v.code, ops.ResourceGroup, change.name, "group %q, config %v, unset %v", change.name, request.Config, request.Unset)
	return v
}

// canonicalValue drops what Kafka ignores in a value: spaces around it, the form of a number and the case of a boolean.
func canonicalValue(key, value string) string {
	value = strings.TrimSpace(value)
	if key == ops.ShareDeadLetterTopic || key == ops.StreamsRackAwareTags { // a name may look like a number
		return value
	}
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	if isBooleanGroupKey(key) {
		return strings.ToLower(value)
	}
	return value
}

// configuredGroups are the ids of the groups that have a config.
func (b *Broker) configuredGroups(ctx context.Context, c *call) (ids []string, err error) {
	for request, more := new(ops.ListGroupConfigsRequest), true; more; {
		page, err := b.plane.ListGroupConfigs(ctx, request)
		if err != nil {
			return nil, err
		}
		c.reserve(ctx, len(page.Groups), 0)
		for _, g := range page.Groups {
			ids = append(ids, g.GroupID)
			request.After = g.GroupID
		}
		more = page.More
	}
	return ids, nil
}
