package planner

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/admin/review"
	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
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
	p.topics.UseListing(all)
	live := make(map[string]*ops.TopicInfo, len(all))
	for i := range all {
		if all[i].DeletedAt < 0 {
			live[all[i].TopicName] = &all[i]
		}
	}
	var changes []*topicadmin.Change
	for _, want := range p.want.Topics {
		change, err := p.planTopic(ctx, want.Request(), live[want.Name])
		if err != nil {
			return err
		}
		if change != nil {
			changes = append(changes, change)
		}
	}
	p.addTopics(ctx, changes)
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

// planTopic takes nil for a topic that does not exist. It returns nil for a conflict that AtStartup tolerates.
func (p *plan) planTopic(ctx context.Context, want topicadmin.Request, have *ops.TopicInfo) (_ *topicadmin.Change, err error) {
	if have == nil {
		if have, err = p.planRestore(ctx, want.Name); err != nil {
			return nil, inTopic(want.Name, err)
		}
	}
	if have == nil {
		return p.planNewTopic(ctx, want)
	}
	change, err := p.topics.PlanAlter(ctx, have, want)
	if review.HasCode(err, review.FewerPartitions) && p.AtStartup {
		p.warnOfConflict(err)
		want.Partitions = 0 // the declared config still applies
		change, err = p.topics.PlanAlter(ctx, have, want)
	}
	if err != nil && p.AtStartup {
		p.warnOfConflict(inTopic(want.Name, err))
		return nil, nil
	}
	return change, inTopic(want.Name, err)
}

func (p *plan) planNewTopic(ctx context.Context, want topicadmin.Request) (*topicadmin.Change, error) {
	want.Partitions = max(want.Partitions, 1)
	change, err := p.topics.PlanCreate(ctx, want)
	if err == nil && p.IfDeleted == IfDeletedCreate { // the flag already accepts an empty topic
		change.Warnings = slices.DeleteFunc(change.Warnings, func(n review.Notice) bool { return n.Code == review.NameInTrash })
	}
	return change, inTopic(want.Name, err)
}

// inTopic makes an error name its topic, and the remedy in the file.
func inTopic(name string, err error) error {
	switch {
	case err == nil, review.HasCode(err, review.FewerPartitions):
		return err
	case review.HasCode(err, review.FixedKey):
		return fmt.Errorf("topic %s: %w; remove the key", name, err)
	}
	return fmt.Errorf("topic %s: %w", name, err)
}

func (p *plan) warnOfConflict(conflict error) {
	output.Warn(p.Cmd, conflict.Error()+"; update its declaration, or delete the topic and restart")
}

// addTopics adds one step for all topics that change.
func (p *plan) addTopics(ctx context.Context, all []*topicadmin.Change) {
	var changes []*topicadmin.Change
	var lines []plannedChange
	for _, c := range all {
		action, details := describeTopicChange(c)
		if len(details) == 0 {
			continue
		}
		remedy.Warn(p.Cmd, slices.Concat(c.Warnings, c.Losses))
		for _, k := range c.Keys {
			if c.Before != nil && k.KeepsLess() {
				p.shortened = append(p.shortened, k.Name+" of "+c.Topic.TopicName)
			}
		}
		changes = append(changes, c)
		lines = append(lines, plannedChange{action, "topic", c.Topic.TopicName, details, func() bool { return c.Applied }})
	}
	p.addBatch(lines, func() error {
		err := p.topics.Apply(ctx, changes...)
		for _, c := range changes {
			remedy.Warn(p.Cmd, c.FollowUps)
		}
		return err
	})
}

// describeTopicChange returns no details for a topic that already has its declared state.
func describeTopicChange(c *topicadmin.Change) (action string, details []string) {
	if c.Before == nil {
		details = append(details, output.Counted(int(c.Topic.NumPartitions), "partition"))
		for _, k := range c.Keys {
			details = append(details, k.Name+"="+k.To)
		}
		return actionCreate, details
	}
	if c.Grows() {
		details = append(details, fmt.Sprintf("partitions %d -> %d", c.Before.Partitions, c.Topic.NumPartitions))
	}
	for _, k := range c.Keys {
		switch {
		case k.Unchanged:
		case k.From == k.To:
			details = append(details, fmt.Sprintf("%s %s (default) -> %s", k.Name, output.OrDash(k.From), k.To))
		default:
			details = append(details, fmt.Sprintf("%s %s -> %s", k.Name, output.OrDash(k.From), k.To))
		}
	}
	return actionUpdate, details
}
