package planner

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
)

func (p *plan) planTopics(ctx context.Context) error {
	if p.want.Topics == nil {
		return nil
	}
	all, err := p.listTopics(ctx)
	if err != nil {
		return err
	}
	trash := topicadmin.InTrash(all)
	for _, want := range p.want.Topics {
		if err := p.planTopic(ctx, want, trash); err != nil {
			return fmt.Errorf("topic %s: %w", want.Name, err)
		}
	}
	if p.prunes("topics") {
		return p.pruneTopics(ctx, all)
	}
	return nil
}

// listTopics needs a permission on the cluster only for the flags that rest on a complete list.
func (p *plan) listTopics(ctx context.Context) ([]ops.TopicInfo, error) {
	list := topicadmin.ListVisible
	if p.prunes("topics") || p.IfDeleted == IfDeletedRestore {
		list = topicadmin.List
	}
	all, err := list(ctx, p.Client)
	if err != nil {
		return nil, err
	}
	return all.Topics, nil
}

// planTopic gives a new topic a new ID, so that its config cannot land on one of that name that was created meanwhile.
func (p *plan) planTopic(ctx context.Context, want declaration.Topic, trash []ops.TopicInfo) error {
	topic := want.AsNew()
	have, err := topicinfo.Present(ctx, p.Client, &topic, "")
	if err != nil {
		return err
	}
	if have != nil {
		err := p.planAlter(ctx, want, &have.TopicInfo)
		if err != nil && p.AtStartup {
			p.warnOfConflict(want.Name, err)
			return nil
		}
		return err
	}
	if restored, err := p.planDeletedTopic(ctx, want, trash); err != nil || restored {
		return err
	}
	details := []string{output.Counted(int(topic.NumPartitions), "partition")}
	for _, key := range slices.Sorted(maps.Keys(want.Config)) {
		details = append(details, key+"="+want.Config[key])
	}
	p.WarnOfMissingSubjects(ctx, want.Name, nil, topic.Config)
	p.addTopic(ctx, actionCreate, topic, details)
	return nil
}

func (p *plan) warnOfConflict(topic string, conflict error) {
	output.Warn(p.Cmd, fmt.Sprintf("topic %s: %v; update its declaration, or delete the topic and restart", topic, conflict))
}

func (p *plan) planAlter(ctx context.Context, want declaration.Topic, have *ops.TopicInfo) error {
	change := ops.CreateTopic{TopicID: have.TopicID, TopicName: want.Name, Config: map[string]string{}}
	var details []string
	switch n := int64(want.PartitionCount); {
	case n > have.Partitions:
		change.NumPartitions = want.PartitionCount
		output.WarnOfEach(p.Cmd, topicadmin.MovedKeysWarnings(have))
		details = append(details, fmt.Sprintf("partitions %d -> %d", have.Partitions, n))
	case n > 0 && n < have.Partitions:
		conflict := fmt.Errorf("has %d partitions, not %d, and none can be removed", have.Partitions, n)
		if !p.AtStartup {
			return conflict
		}
		p.warnOfConflict(want.Name, conflict) // the declared config still applies
	}
	for _, key := range slices.Sorted(maps.Keys(want.Config)) {
		from, to := topicadmin.Setting(have.Config, key), want.Config[key]
		fixed := ops.TopicConfigKeys()[key].Fixed
		if _, set := have.Config[key]; from == to && (set || fixed) {
			continue
		}
		if fixed {
			return fmt.Errorf("%s of an existing topic cannot be changed from %s; remove the key", key, from)
		}
		change.Config[key] = to
		detail := fmt.Sprintf("%s %s -> %s", key, output.OrDash(from), to)
		if from == to {
			detail = fmt.Sprintf("%s %s (default) -> %s", key, output.OrDash(from), to)
		}
		details = append(details, detail)
		if topicadmin.KeepsLess(key, from, to) {
			p.shortened = append(p.shortened, key+" of "+want.Name)
		}
	}
	if err := topicadmin.CheckSchemasTopic(have, change); err != nil {
		return err
	}
	p.WarnOfMissingSubjects(ctx, want.Name, have.Config, change.Config)
	output.WarnOfEach(p.Cmd, topicadmin.TableChangeWarnings(ctx, p.Client, have, change.Config))
	if len(details) > 0 {
		p.addTopic(ctx, actionUpdate, change, details)
	}
	return nil
}

func (p *plan) addTopic(ctx context.Context, action string, topic ops.CreateTopic, details []string) {
	output.WarnOfEach(p.Cmd, topicadmin.InertWarnings(topic.Config))
	output.WarnOfEach(p.Cmd, topicadmin.TableErasureWarnings(ctx, p.Client, topic.TopicName, topic.Config))
	foreseen := topicadmin.TableNameWarnings(ctx, p.Client, topic.TopicName, topic.Config)
	output.WarnOfEach(p.Cmd, foreseen)
	p.add(action, "topic", topic.TopicName, details, func() error {
		_, err := topicadmin.Create(ctx, p.Client, topic)
		if err == nil && len(foreseen) == 0 { // an earlier change of this plan may have taken the name
			output.WarnOfEach(p.Cmd, topicadmin.TableNameWarnings(ctx, p.Client, topic.TopicName, topic.Config))
		}
		return err
	})
}
