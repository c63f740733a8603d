package planner

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/declaration"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/listing"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// groupConfigKind is the kind of a plannedChange. It is not "group", because apply neither creates nor deletes groups.
const groupConfigKind = "group-config"

func (p *plan) planGroups(ctx context.Context) error {
	if p.want.Groups == nil {
		return nil
	}
	remaining, err := p.listGroupConfigs(ctx)
	if err != nil {
		return err
	}
	for _, want := range p.want.Groups {
		if err := p.planGroup(ctx, want, remaining[want.Name]); err != nil {
			return fmt.Errorf("group %s: %w", want.Name, err)
		}
		delete(remaining, want.Name)
	}
	if !p.prunes("groups") || len(remaining) == 0 {
		return nil
	}
	migrating, err := p.migratingGroups(ctx)
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(remaining)) {
		if migrating[id] {
			p.keep(groupConfigKind, id, "a migration copies this config until the group has moved here")
			continue
		}
		config := remaining[id]
		if config[groupconfig.DeadLetterTopic.Name] != "" {
			output.Warn(p.Cmd, groupconfig.DeadLetterLoss(id))
		}
		request := &ops.PutGroupConfigRequest{GroupID: id, Unset: slices.Sorted(maps.Keys(config))}
		p.addGroupConfig(ctx, actionDelete, request, groupconfig.Pairs(config))
	}
	return nil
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

// listGroupConfigs returns the configs of all groups that have one, by group id.
func (p *plan) listGroupConfigs(ctx context.Context) (map[string]map[string]string, error) {
	configs := map[string]map[string]string{}
	for request := (&ops.ListGroupConfigsRequest{Limit: listing.PageRows}); ; {
		page, err := p.ListGroupConfigs(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, g := range page.Groups {
			configs[g.GroupID] = g.Config
			request.After = g.GroupID
		}
		if !page.More {
			return configs, nil
		}
	}
}

func (p *plan) planGroup(ctx context.Context, want declaration.Group, have map[string]string) error {
	request := &ops.PutGroupConfigRequest{GroupID: want.Name, Config: map[string]string{}}
	var details []string
	for _, key := range slices.Sorted(maps.Keys(want.Config)) {
		value := want.Config[key]
		switch old, isSet := have[key]; {
		case !isSet:
			details = append(details, key+"="+value)
		case old != value:
			details = append(details, fmt.Sprintf("%s %s -> %s", key, output.OrDash(old), value))
		default:
			continue
		}
		request.Config[key] = value
	}
	if len(details) == 0 {
		return nil
	}
	// put-group-config does not know the brokers' bounds, so a value beyond them would be stored and then ignored.
	err := p.CheckGroupConfig(ctx, &console.GroupConfigCheck{Current: have, Set: request.Config})
	if ops.HasCode(err, ops.InvalidRequest) {
		return err
	}
	if err != nil {
		output.Warn(p.Cmd, fmt.Sprintf("the config of group %s was not checked against the brokers' bounds: %v", want.Name, err))
	}
	p.warnOfDeadLetterTopic(ctx, want.Name, request.Config[groupconfig.DeadLetterTopic.Name])
	action := actionUpdate
	if len(have) == 0 {
		action = actionCreate
	}
	p.addGroupConfig(ctx, action, request, details)
	return nil
}

// warnOfDeadLetterTopic checks the topic as it will be after the plan. An empty name is no topic.
func (p *plan) warnOfDeadLetterTopic(ctx context.Context, group, topic string) {
	if topic == "" {
		return
	}
	described, err := p.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: topic})
	if err != nil {
		output.Warn(p.Cmd, fmt.Sprintf("the dead-letter topic of group %s was not checked: %v", group, err))
		return
	}
	exists := described.Error == ops.None && !p.prunes("topics")
	config := map[string]string{}
	maps.Copy(config, described.Config)
	for _, declared := range p.want.Topics {
		if declared.Name == topic {
			exists = true
			maps.Copy(config, declared.Config)
		}
	}
	if problem := groupconfig.DeadLetterTopicProblem(topic, exists, config); problem != "" {
		output.WarnOfEach(p.Cmd, []string{"group " + group + ": " + groupconfig.WaitWarning(problem)})
	}
}

func (p *plan) addGroupConfig(ctx context.Context, action string, request *ops.PutGroupConfigRequest, details []string) {
	p.add(action, groupConfigKind, request.GroupID, details, func() error {
		_, err := p.PutGroupConfig(ctx, request)
		return err
	})
}
