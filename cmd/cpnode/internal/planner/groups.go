package planner

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/admin/groupadmin"
	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/remedy"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// groupConfigKind is the kind of a plannedChange. It is not "group", because apply neither creates nor deletes groups.
const groupConfigKind = "group-config"

func (p *plan) planGroups(ctx context.Context) error {
	if p.want.Groups == nil {
		return nil
	}
	configs, err := groupadmin.LoadConfigs(ctx, p.Client, p.plannedTopicConfigs())
	if err != nil {
		return err
	}
	declared := map[string]map[string]string{}
	var ids []string
	for _, want := range p.want.Groups {
		declared[want.Name] = want.Config
		ids = append(ids, want.Name)
	}
	pruned, err := p.prunedGroups(ctx, configs.Configs, declared)
	if err != nil {
		return err
	}
	var changes []*groupadmin.ConfigChange
	for _, id := range append(ids, pruned...) {
		set, isDeclared := declared[id]
		var unset []string
		if !isDeclared {
			unset = slices.Collect(maps.Keys(configs.Configs[id]))
		}
		change, err := groupadmin.PlanConfig(ctx, configs, id, set, unset)
		if err != nil {
			return fmt.Errorf("group %s: %w", id, err)
		}
		change.CheckTrash(p.topics.IsInTrash(ctx))
		if len(change.Keys) > 0 {
			changes = append(changes, change)
		}
	}
	p.addGroupConfigs(ctx, configs, changes)
	return nil
}

// redirectsDeadLetters reports whether the plan replaces or removes a group's dead-letter topic.
func (p *plan) redirectsDeadLetters(group, topic string) bool {
	i := slices.IndexFunc(p.want.Groups, func(g declaration.Group) bool { return g.Name == group })
	if i < 0 {
		return p.want.Groups != nil && p.prunes("groups")
	}
	declared, isSet := p.want.Groups[i].Config[groupconfig.DeadLetterTopic.Name]
	return isSet && declared != topic
}

// prunedGroups returns the ids of the undeclared groups whose configs the plan deletes, and records those that it keeps.
func (p *plan) prunedGroups(ctx context.Context, have, declared map[string]map[string]string) (pruned []string, _ error) {
	if !p.prunes("groups") {
		return nil, nil
	}
	undeclared := slices.DeleteFunc(slices.Sorted(maps.Keys(have)), func(id string) bool { return declared[id] != nil })
	if len(undeclared) == 0 {
		return nil, nil
	}
	migrating, err := p.migratingGroups(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range undeclared {
		if migrating[id] {
			p.keep(groupConfigKind, id, "a migration copies this config until the group has moved here")
		} else {
			pruned = append(pruned, id)
		}
	}
	return pruned, nil
}

// migratingGroups returns the ids of the groups whose configs a migration still copies. If such a config were pruned, the migration would
// restore it with the source's values in place of the local values.
func (p *plan) migratingGroups(ctx context.Context) (map[string]bool, error) {
	status, err := p.MigrationStatus(ctx, &api.MigrationStatusRequest{})
	if err != nil {
		return nil, fmt.Errorf("cannot list the groups that are being migrated: %w", err)
	}
	if status.Problem != "" {
		output.Warn(p.Cmd, "the migration may restore pruned group configs, because its list of groups may be incomplete: "+status.Problem)
	}
	migrating := map[string]bool{}
	for _, g := range status.Groups {
		migrating[g.GroupID] = !g.Moved
	}
	return migrating, nil
}

// plannedTopicConfigs returns a function that gives the config which a topic has after the plan. It describes each topic at most once.
func (p *plan) plannedTopicConfigs() func(context.Context, string) (map[string]string, error) {
	declared := map[string]*declaration.Topic{}
	for i, t := range p.want.Topics {
		declared[t.Name] = &p.want.Topics[i]
	}
	described := map[string]*ops.DescribeTopicResponse{}
	return func(ctx context.Context, name string) (map[string]string, error) {
		if described[name] == nil {
			t, err := p.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: name})
			if err != nil {
				return nil, err
			}
			described[name] = t
		}
		config := map[string]string{}
		maps.Copy(config, described[name].Config)
		switch {
		case declared[name] != nil:
			maps.Copy(config, declared[name].Config)
		case described[name].Error != ops.None || p.prunes("topics"):
			return nil, kafkaclient.ErrNoTopic
		}
		return config, nil
	}
}

// addGroupConfigs adds one step for all groups that change.
func (p *plan) addGroupConfigs(ctx context.Context, configs groupadmin.ConfigStore, changes []*groupadmin.ConfigChange) {
	var lines []plannedChange
	for _, c := range changes {
		remedy.WarnOfDeclaration(p.Cmd, slices.Concat(c.Warnings, c.Losses))
		action, details := describeGroupChange(c)
		lines = append(lines, plannedChange{action, groupConfigKind, c.Group, details, func() bool { return c.Applied }})
	}
	p.addBatch(lines, func() error { return groupadmin.ApplyConfigs(ctx, configs, changes...) })
}

func describeGroupChange(c *groupadmin.ConfigChange) (action string, details []string) {
	if c.Keys[0].NewValue == nil { // only a prune unsets keys
		return actionDelete, groupconfig.Pairs(c.Before)
	}
	for _, k := range c.Keys {
		if old, isSet := c.Before[k.Name]; isSet {
			details = append(details, fmt.Sprintf("%s %s -> %s", k.Name, output.OrDash(old), *k.NewValue))
		} else {
			details = append(details, k.Name+"="+*k.NewValue)
		}
	}
	if len(c.Before) == 0 {
		return actionCreate, details
	}
	return actionUpdate, details
}
