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

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
)

// groupConfigPlane is a ControlPlane that keeps the configs of groups.
type groupConfigPlane interface {
	ListGroupConfigs(context.Context, *ops.ListGroupConfigsRequest, ...api.Option) (*ops.ListGroupConfigsResponse, error)
	PutGroupConfig(context.Context, *ops.PutGroupConfigRequest, ...api.Option) (*ops.PutGroupConfigResponse, error)
}

// hasGroupConfigs reports whether groups can have configs, all of which concern the consumer protocol.
func (b *Broker) hasGroupConfigs() bool {
	return b.planeHas.groupConfigs && b.groups.ServesConsumerType()
}

func (c *Config) consumerGroups() *group.ConsumerConfig {
	return new(cmp.Or(c.ConsumerGroups, group.DefaultConsumerConfig()))
}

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
func (b *Broker) groupEntries(ctx context.Context, id string) (entries []configEntry, v itemStatus) {
	if !b.hasGroupConfigs() {
		return nil, v
	}
	config, v := b.groupConfig(ctx, id)
	if v.code != 0 {
		return nil, v
	}
	return b.config.groupConfigEntries(config), v
}

func (c *Config) groupConfigEntries(config map[string]string) (entries []configEntry) {
	own, builtIn := c.consumerGroups().Default.Keys(), new(group.DefaultConsumerConfig().Default).Keys()
	for _, key := range slices.Sorted(maps.Keys(own)) {
		fallback := configSynonym{Name: "group." + key, Value: new(millis(*own[key])), Source: kmsg.ConfigSourceDefaultConfig}
		if *own[key] != *builtIn[key] {
			fallback.Source = kmsg.ConfigSourceStaticBrokerConfig
		}
		e := configEntry{Name: key, Value: fallback.Value, Source: fallback.Source, ConfigType: kmsg.ConfigTypeInt}
		if value, set := config[key]; set {
			e.Value, e.Source = &value, kmsg.ConfigSourceGroupConfig
			e.ConfigSynonyms = []configSynonym{{Name: key, Value: e.Value, Source: e.Source}}
		}
		e.ConfigSynonyms = append(e.ConfigSynonyms, fallback)
		entries = append(entries, e)
	}
	return entries
}

func (b *Broker) changeGroupConfig(ctx context.Context, c *call, change *configChange, validateOnly bool) itemStatus {
	if !b.hasGroupConfigs() {
		return errorStatus(kerr.InvalidRequest, "group configs require feature level 7; run cpnode cluster upgrade")
	}
	present, v := b.groupConfig(ctx, change.name)
	if v.code != 0 {
		return v
	}
	request := &ops.PutGroupConfigRequest{GroupID: change.name, Config: map[string]string{}}
	for _, op := range change.ops {
		switch op.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			request.Config[op.Name] = canonicalNumber(*op.Value)
		case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
			return errorStatus(kerr.InvalidConfig, op.Name+": APPEND and SUBTRACT apply only to list values")
		}
	}
	for _, key := range slices.Sorted(maps.Keys(present)) {
		if change.replaces || slices.ContainsFunc(change.ops, func(op configOp) bool { return op.Name == key }) {
			delete(present, key)
			request.Unset = append(request.Unset, key)
		}
	}
	maps.Copy(present, request.Config)
	if err := b.config.consumerGroups().Check(present); err != nil {
		return errorStatus(kerr.InvalidConfig, err.Error())
	}
	if validateOnly {
		return v
	}
	if _, err := b.plane.PutGroupConfig(ctx, request); err != nil {
		v = planeErrorStatus(err)
	}
	c.audit(v.code, "group %q, config %v, unset %v", change.name, request.Config, request.Unset)
	return v
}

// canonicalNumber drops what Kafka ignores around a number; any other text stays.
func canonicalNumber(value string) string {
	if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	return value
}

// configuredGroups are the ids of the groups that have a config.
func (b *Broker) configuredGroups(ctx context.Context, c *call) (ids []string, err error) {
	if !b.hasGroupConfigs() {
		return nil, nil
	}
	for request, more := new(ops.ListGroupConfigsRequest), true; more; {
		page, err := b.plane.ListGroupConfigs(ctx, request)
		if err != nil {
			return nil, err
		}
		c.reserve(ctx, len(page.Groups), 0)
		for _, g := range page.Groups {
			ids, request.After = append(ids, g.GroupID), g.GroupID
		}
		more = page.More
	}
	return ids, nil
}
