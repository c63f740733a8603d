package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/internal/topicadmin"
	"github.com/cpnode/cpnode/ops"
)

type declaredTopic struct {
	Name       string            `yaml:"name"`
	Partitions string            `yaml:"partitions"` // as text, because YAML reads 010 as 8 and truncates 1.5
	Config     map[string]string `yaml:"config"`
	partitions int32             // 0 leaves them as they are
}

func (t *declaredTopic) resolve() (string, error) {
	if illegal := ops.CheckTopicName(t.Name); illegal != nil {
		return "", fmt.Errorf("%s: %q", illegal.Message, t.Name)
	}
	if t.Partitions != "" {
		n, err := strconv.ParseInt(t.Partitions, 10, 32)
		if err != nil || n < 1 {
			return "", fmt.Errorf("partitions: %q is not a whole number above 0", t.Partitions)
		}
		t.partitions = int32(n)
	}
	t.Config = topicadmin.ParseConfig(t.Config)
	for key, value := range t.Config {
		if value == "" && topicadmin.Setting(nil, key) != "" {
			return "", fmt.Errorf("config: %s has no value; give it one, or remove the key to leave it unchanged", key)
		}
	}
	return t.Name, (&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{t.asNew()}}).Validate(ops.DefaultLimits())
}

func (t *declaredTopic) asNew() ops.CreateTopic {
	return ops.CreateTopic{TopicName: t.Name, NumPartitions: max(t.partitions, 1), Config: t.Config}
}

func (p *applyPlan) planTopics(ctx context.Context) error {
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
func (p *applyPlan) listTopics(ctx context.Context) ([]ops.TopicInfo, error) {
	all, err := listing.Topics(ctx, p.Client)
	if ops.HasCode(err, ops.Unauthorized) && !p.prunes("topics") && p.ifDeleted != ifDeletedRestore {
		all, _, err = topicadmin.ListVisible(ctx, p.Client)
		if ops.HasCode(err, ops.Unauthorized) { // an earlier release cannot filter
			return nil, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return all.Topics, nil
}

// planTopic gives a new topic a new ID, so that its config cannot land on one of that name that was created meanwhile.
func (p *applyPlan) planTopic(ctx context.Context, want declaredTopic, trash []ops.TopicInfo) error {
	topic := want.asNew()
	have, err := presentTopic(ctx, p.Client, &topic, "")
	if err != nil {
		return err
	}
	if have != nil {
		return p.planAlter(ctx, want, &have.TopicInfo)
	}
	if restored, err := p.planDeletedTopic(ctx, want, trash); err != nil || restored {
		return err
	}
	details := []string{counted(int(topic.NumPartitions), "partition")}
	for _, key := range slices.Sorted(maps.Keys(want.Config)) {
		details = append(details, key+"="+want.Config[key])
	}
	p.addTopic(ctx, actionCreate, topic, details)
	return nil
}

func (p *applyPlan) planAlter(ctx context.Context, want declaredTopic, have *ops.TopicInfo) error {
	change := ops.CreateTopic{TopicID: have.TopicID, TopicName: want.Name, Config: map[string]string{}}
	var details []string
	switch n := int64(want.partitions); {
	case n > have.Partitions:
		change.NumPartitions = want.partitions
		warnOfEach(p.cmd, topicadmin.MovedKeysWarnings(have))
		details = append(details, fmt.Sprintf("partitions %d -> %d", have.Partitions, n))
	case n > 0 && n < have.Partitions:
		return fmt.Errorf("has %d partitions, not %d, and none can be removed", have.Partitions, n)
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
		detail := fmt.Sprintf("%s %s -> %s", key, orDash(from), to)
		if from == to {
			detail = fmt.Sprintf("%s %s (default) -> %s", key, orDash(from), to)
		}
		details = append(details, detail)
		if topicadmin.KeepsLess(key, from, to) {
			p.shortened = append(p.shortened, key+" of "+want.Name)
		}
	}
	if err := topicadmin.CheckSchemasTopic(have, change); err != nil {
		return err
	}
	if len(details) > 0 {
		p.addTopic(ctx, actionUpdate, change, details)
	}
	return nil
}

func (p *applyPlan) addTopic(ctx context.Context, action string, topic ops.CreateTopic, details []string) {
	warnOfEach(p.cmd, topicadmin.InertWarnings(topic.Config))
	p.add(action, "topic", topic.TopicName, details, func() error {
		_, err := topicadmin.Create(ctx, p.Client, topic)
		return err
	})
}
