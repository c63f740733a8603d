package migrate

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/safetext"
)

// maxListed bounds the users, quotas and ACLs of a plan.
const maxListed = 100_000

// Plan only reads.
func (c *Controller) Plan(ctx context.Context, r *api.PlanMigrationRequest) (*api.PlanMigrationResponse, error) {
	if r.NamesOnly {
		return c.planNames(ctx, r.Patterns)
	}
	s, err := c.selectTopics(ctx, r.Patterns)
	if err != nil {
		return nil, err
	}
	plan := &api.PlanMigrationResponse{SourceClusterID: s.ID, Problems: s.problems}
	if err := s.Ping(ctx); err != nil {
		plan.Problems = append(plan.Problems, fmt.Sprintf("the leader cannot reach all of the source: %v", err))
	}
	planPermission(plan, s, kmsg.ACLOperationWrite, "forwarding and revert require the permission write")
	planPermission(plan, s, kmsg.ACLOperationAlterConfigs, "the switch requires the permission alter_configs")

	s.ReadStarts(ctx)
	s.ReadEnds(ctx)
	sizes := s.Sizes(ctx)
	for _, name := range s.names {
		plan.Topics = append(plan.Topics, plannedTopic(s.Topics[name], sizes))
	}
	c.planGroups(ctx, plan, s.names)
	plan.ShareGroups = inventory(ctx, plan, "share groups", c.groups.ShareGroups)
	plan.Users = inventory(ctx, plan, "users", s.Users)
	plan.Quotas = inventory(ctx, plan, "quotas", s.Quotas)
	plan.ACLs = inventory(ctx, plan, "ACLs", s.ACLs)

	problems, unknown, err := c.plane.CheckSources(ctx, s.ID)
	if err != nil {
		return nil, err
	}
	plan.Problems, plan.Unknown = append(plan.Problems, problems...), append(plan.Unknown, unknown...)
	return plan, nil
}

func planPermission(plan *api.PlanMigrationResponse, s *selection, operation kmsg.ACLOperation, need string) {
	denied := filter(s.names, func(name string) bool { return !s.Topics[name].Allows(operation) })
	if len(denied) > 0 {
		plan.Problems = append(plan.Problems, fmt.Sprintf("%s at the source, on %s", need, enumerate(denied, ", ")))
	}
}

func plannedTopic(t *admin.Topic, sizes map[string]int64) api.PlannedTopic {
	planned := api.PlannedTopic{
		TopicName: t.Name, Partitions: int64(len(t.Partitions)), Bytes: -1,
		Config: copiedConfig(t.Config, nil), SkippedConfigs: skippedKeys(t.Config),
	}
	planned.Records, _ = lagOf(nil, t.Partitions)
	if size, known := sizes[t.Name]; known && t.Err == nil {
		planned.Bytes = size
	}
	return planned
}

func (c *Controller) planGroups(ctx context.Context, plan *api.PlanMigrationResponse, topics []string) {
	groups, err := c.groups.Read(ctx, topics)
	if err != nil {
		plan.Problems = append(plan.Problems, fmt.Sprintf("cannot read the source's groups: %v", err))
	}
	plan.Groups = c.groupsOf(groups, topics)
	var denied []string
	for _, g := range plan.Groups {
		if g.Denied {
			denied = append(denied, safetext.Name(g.GroupID))
		}
	}
	if len(denied) > 0 {
		plan.Problems = append(plan.Problems,
			"copying offsets requires the permission describe at the source, on the groups "+enumerate(denied, ", "))
	}
}

// inventory lists something that is not copied, and notes in the plan if the list is incomplete.
func inventory[T any](ctx context.Context, plan *api.PlanMigrationResponse, what string, list func(context.Context) ([]T, error)) []T {
	items, err := list(ctx)
	if err == nil && len(items) > maxListed {
		items, err = items[:maxListed], fmt.Errorf("only %d of %d are listed", maxListed, len(items))
	}
	if err != nil {
		plan.Unknown = append(plan.Unknown, fmt.Sprintf("the source's %s: %v", what, err))
	}
	return items
}
