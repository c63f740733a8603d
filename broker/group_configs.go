package broker

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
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

// groupRanges returns the defaults and bounds that the broker's configuration gives to group configs.
func (c *Config) groupRanges() groupconfig.Ranges {
	ranges := c.consumerGroups().Ranges()
	maps.Copy(ranges, c.shareGroups().Ranges())
	maps.Copy(ranges, c.streamsGroups().Ranges())
	return ranges
}

// groupConfigEntries describes all keys for a group with the given config, in order.
func (c *Config) groupConfigEntries(config map[string]string) (entries []configEntry) {
	ranges := c.groupRanges()
	for _, key := range groupconfig.All() {
		e := defaultGroupEntry(key, ranges)
		value, isSet := config[key.Name]
		if isSet {
			e.Value = &value
			e.Source = kmsg.ConfigSourceGroupConfig
			e.ConfigSynonyms = slices.Insert(e.ConfigSynonyms, 0, configSynonym{Name: e.Name, Value: e.Value, Source: e.Source})
		}
		if isSet || !key.DescribedOnlyIfSet {
			entries = append(entries, e)
		}
	}
	return entries
}

// defaultGroupEntry describes a key for a group that does not set it.
func defaultGroupEntry(key *groupconfig.Key, ranges groupconfig.Ranges) configEntry {
	e := configEntry{Name: key.Name, Value: new(key.Default), Source: kmsg.ConfigSourceDefaultConfig}
	e.ConfigType, _ = kmsg.ParseConfigType(string(key.Kind)) // the kinds have Kafka's names
	if !key.IsNumber() {
		return e
	}
	if own := ranges.Of(key).Default; own != key.Range.Default {
		e.Value = new(strconv.FormatInt(own, 10))
		e.Source = kmsg.ConfigSourceStaticBrokerConfig
	}
	e.ConfigSynonyms = []configSynonym{{Name: key.BrokerKey(""), Value: e.Value, Source: e.Source}}
	return e
}

// CheckGroupConfig returns why a broker rejects the group config that results from adding set to current, or nil.
func (c *Config) CheckGroupConfig(current, set map[string]string) error {
	config := map[string]string{}
	maps.Copy(config, current)
	maps.Copy(config, set)
	// Only a new name must have the prefix, so that a change of the prefix does not block a group's other keys.
	return cmp.Or(c.groupRanges().Check(config), c.checkDeadLetterPrefix(groupconfig.DeadLetterTopic.Text(set)))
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
			request.Config[op.Name] = groupconfig.Canonical(op.Name, *op.Value)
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
