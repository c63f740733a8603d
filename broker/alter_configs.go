package broker

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// incrementalAlterConfigs changes the config of topics and groups, key by key.
func (b *Broker) incrementalAlterConfigs(
	ctx context.Context, c *call, r *kmsg.IncrementalAlterConfigsRequest,
) *kmsg.IncrementalAlterConfigsResponse {
	changes := make([]configChange, len(r.Resources))
	for i, asked := range r.Resources {
		changes[i] = configChange{configResource: configResource{asked.ResourceType, asked.ResourceName}, ops: asked.Configs}
	}
	response := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for i, v := range b.changeConfigs(ctx, c, changes, r.ValidateOnly) {
		response.Resources = append(response.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: changes[i].kind, ResourceName: changes[i].name, ErrorCode: v.code, ErrorMessage: v.message})
	}
	return response
}

// alterConfigs sets the config of topics and groups; what a request does not name goes back to its default.
func (b *Broker) alterConfigs(ctx context.Context, c *call, r *kmsg.AlterConfigsRequest) *kmsg.AlterConfigsResponse {
	changes := make([]configChange, len(r.Resources))
	for i, asked := range r.Resources {
		changes[i] = configChange{configResource: configResource{asked.ResourceType, asked.ResourceName}, replaces: true}
		for _, set := range asked.Configs {
			changes[i].ops = append(changes[i].ops, configOp{Name: set.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: set.Value})
		}
	}
	response := kmsg.NewPtrAlterConfigsResponse()
	for i, v := range b.changeConfigs(ctx, c, changes, r.ValidateOnly) {
		response.Resources = append(response.Resources, kmsg.AlterConfigsResponseResource{
			ResourceType: changes[i].kind, ResourceName: changes[i].name, ErrorCode: v.code, ErrorMessage: v.message})
	}
	return response
}

func (b *Broker) changeConfigs(ctx context.Context, c *call, changes []configChange, validateOnly bool) []itemStatus {
	defer b.awaitWrites(ctx, c)
	twice := repeated(changes, func(c *configChange) configResource { return c.configResource })
	statuses := make([]itemStatus, len(changes))
	for i := range changes {
		change := &changes[i]
		if twice[change.configResource] {
			statuses[i] = errorStatus(kerr.InvalidRequest, "duplicate resource in the request")
		} else if statuses[i] = change.check(); statuses[i].code == 0 {
			statuses[i] = b.changeConfig(ctx, c, change, validateOnly)
		}
	}
	return statuses
}

func (change *configChange) checkForTopic() itemStatus {
	if change.kind != kmsg.ConfigResourceTypeTopic {
		return errorStatus(kerr.InvalidRequest,
			"only topic and group configs can be altered; node settings are in the node's own configuration")
	}
	for _, op := range change.ops {
		if op.Op >= kmsg.IncrementalAlterConfigOpAppend && topicKeys[op.Name].Kind != ops.ListConfig {
			return errorStatus(kerr.InvalidConfig, op.Name+": APPEND and SUBTRACT apply only to list values")
		}
	}
	if change.name == "" {
		return errorStatus(kerr.InvalidRequest, "a topic name is required: default topic configs cannot be altered")
	}
	if err := ops.CheckTopicName(change.name); err != nil {
		return errorStatus(kerr.InvalidTopicException, err.Message)
	}
	return itemStatus{}
}

func (b *Broker) changeConfig(ctx context.Context, c *call, change *configChange, validateOnly bool) itemStatus {
	if v := c.authorizeConfig(change.kind, change.name); v.code != 0 {
		return v
	}
	if change.kind == kmsg.ConfigResourceTypeGroupConfig {
		return b.changeGroupConfig(ctx, c, change, validateOnly)
	}
	if change.onlyThrottles() {
		return change.checkThrottles()
	}
	if v := change.checkForTopic(); v.code != 0 {
		return v
	}
	info, missing := b.existingTopic(ctx, c, change.name)
	if info == nil && missing.code != kerr.UnknownTopicOrPartition.Code {
		return missing
	}
	info = cmp.Or(info, &ops.TopicInfo{}) // as in Kafka, an invalid config is reported before a missing topic
	if !info.Migration.AcceptsWrites() {
		return rejectMigrating()
	}
	t := ops.CreateTopic{TopicID: info.TopicID, TopicName: info.TopicName}
	var v itemStatus
	t.Config, t.Unset, v = b.changedConfig(info.Config, change)
	if change.replaces && len(info.Defaults) == 0 { // a topic created below feature level 8 has the default as its own
		t.Unset = slices.DeleteFunc(t.Unset, func(key string) bool {
			value, isDefault := b.topicDefaults()[key]
			return isDefault && value == info.Config[key]
		})
	}
	if info.OffsetsFeed {
		v = cmp.Or(v, checkOffsetsFeedConfig(t.Config))
	}
	v = cmp.Or(v, b.checkLags(info, &t), b.checkTable(c, change.name, info.Config, t.Config), missing)
	if v.code != 0 || validateOnly {
		return v
	}
	v = b.putTopic(ctx, c, t)
	c.audit(v.code, ops.ResourceTopic, change.name, "topic %q, config %v, unset %v", change.name, t.Config, t.Unset)
	return v
}

// changedConfig returns the keys to set and to unset, given the current config.
func (b *Broker) changedConfig(present map[string]string, change *configChange) (set map[string]string, unset []string, v itemStatus) {
	set = map[string]string{}
	deleted := map[string]bool{}
	for _, op := range change.ops {
		switch op.Op {
		case kmsg.IncrementalAlterConfigOpDelete: // also of a key that is unknown: MirrorMaker deletes all that its source does not set
			deleted[op.Name] = true
		case kmsg.IncrementalAlterConfigOpSet:
			set[op.Name] = *op.Value
		default:
			set[op.Name] = changedList(b.config.topicValue(present, op.Name), *op.Value, op.Op == kmsg.IncrementalAlterConfigOpAppend)
		}
	}
	set = ops.CleanTopicConfig(set)
	if v := b.checkConfig(set); v.code != 0 {
		return nil, nil, v
	}
	for _, key := range topicKeyNames {
		_, has := present[key]
		value, sets := set[key]
		switch {
		case topicKeys[key].Fixed:
			delete(set, key)
			if (sets || deleted[key]) && cmp.Or(value, topicKeys[key].Default) != b.config.topicValue(present, key) {
				return nil, nil, errorStatus(kerr.InvalidConfig, key+" of an existing topic cannot be changed")
			}
		case has && !sets && (deleted[key] || change.replaces):
			unset = append(unset, key)
		}
	}
	return set, unset, itemStatus{}
}

// changedList appends the words that a list lacks, or subtracts words from it.
func changedList(list, given string, appends bool) string {
	split := func(s string) []string { return strings.Fields(strings.ReplaceAll(s, ",", " ")) }
	words := split(list)
	named := split(given)
	if appends {
		return strings.Join(distinct(append(words, named...), identity), ",")
	}
	slices.Sort(named)
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { _, found := slices.BinarySearch(named, w); return found }), ",")
}
