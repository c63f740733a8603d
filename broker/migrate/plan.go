package migrate

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
)

// maxListed bounds the users, quotas and ACLs of a plan.
const maxListed = 100_000

// planReadTimeout bounds each part of a plan that reads records.
const planReadTimeout = 10 * time.Second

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
	plan.Problems = append(plan.Problems, s.checkLaterPermissions()...)

	s.ReadStarts(ctx)
	s.ReadEnds(ctx)
	sizes := s.Sizes(ctx)
	for _, name := range s.names {
		plan.Topics = append(plan.Topics, c.plannedTopic(s.Topics[name], sizes))
	}
	ofValidation, err := c.checkSchemaValidation(ctx, s)
	if err != nil {
		return nil, err
	}
	plan.Problems = append(plan.Problems, ofValidation...)
	plan.Checks = checkOldClients(ctx, s)
	checkAllowEveryone(ctx, plan, s)
	c.planGroups(ctx, plan, s)
	planFormats(ctx, plan, s)
	c.planSchemas(ctx, plan, s.Topics[schemasTopic])
	plan.Users = inventory(ctx, plan, "users", s.Users)
	planQuotas(plan, inventory(ctx, plan, "quotas", s.Quotas))
	plan.ACLs = inventory(ctx, plan, "ACLs", s.ACLs)

	problems, unknown, err := c.plane.CheckSources(ctx, s.ID)
	if err != nil {
		return nil, err
	}
	plan.Problems = append(plan.Problems, problems...)
	plan.Unknown = append(plan.Unknown, unknown...)
	return plan, nil
}

func (c *Controller) plannedTopic(t *admin.Topic, sizes map[string]int64) api.PlannedTopic {
	config := configOfCopy(t.Config, &ops.TopicInfo{})
	planned := api.PlannedTopic{
		TopicName: t.Name, Partitions: int64(len(t.Partitions)), Bytes: -1,
		Config: config.values(), InheritedConfigs: config.inheritedKeys(), SkippedConfigs: skippedKeys(t.Config),
	}
	planned.Records, _ = lagOf(nil, t.Partitions)
	if size, known := sizes[t.Name]; known && t.Err == nil {
		planned.Bytes = size
	}
	return planned
}

func planFormats(ctx context.Context, plan *api.PlanMigrationResponse, s *selection) {
	ctx, cancel := context.WithTimeout(ctx, planReadTimeout)
	defer cancel()
	old, err := s.OldFormats(ctx)
	if err = cmp.Or(err, s.Err()); err != nil {
		plan.Unknown = append(plan.Unknown, fmt.Sprintf("the message formats of the source's records: %v", err))
	}
	if len(old) > 0 {
		plan.Problems = append(plan.Problems, "records of message format 0 or 1 cannot be copied: delete them at the source, "+
			"or let them expire, in "+enumerate(old, ", "))
	}
	configured := filter(s.names, func(name string) bool {
		return writesOldFormat.MatchString(s.Topics[name].Config.Values["message.format.version"])
	})
	if len(configured) > 0 {
		plan.Problems = append(plan.Problems, "the source may store new records in message format 0 or 1, which cannot be copied: "+
			"raise message.format.version there, on "+enumerate(configured, ", "))
	}
}

// writesOldFormat matches the values of message.format.version before 0.11.
var writesOldFormat = regexp.MustCompile(`^0\.(8|9|10)\b`)

func planQuotas(plan *api.PlanMigrationResponse, quotas []admin.Quota) {
	for _, q := range quotas {
		plan.Quotas = append(plan.Quotas, q.Line)
		if q.Rates != (ops.Quota{}) {
			plan.ByteRates = append(plan.ByteRates, q.Rates)
		}
		if q.Rest != "" {
			plan.OtherQuotas = append(plan.OtherQuotas, q.Rest)
		}
	}
}

func (c *Controller) planGroups(ctx context.Context, plan *api.PlanMigrationResponse, s *selection) {
	groups, problems := c.readGroups(ctx, s.names)
	plan.Groups = c.groupsOf(groups, s.names)
	plan.Problems = append(plan.Problems, problems...)
	for _, g := range groups[:min(len(groups), maxListed)] {
		switch {
		case g.Coordinates():
			plan.WorkerGroups = append(plan.WorkerGroups,
				api.WorkerGroup{GroupID: g.ID, ProtocolType: g.Protocol, Members: int64(g.Members)})
		case g.Share():
			plan.ShareGroups = append(plan.ShareGroups, g.ID)
		}
	}
	c.planGroupConfigs(ctx, plan, s, groups)
	if err := c.planNameClashes(ctx, plan, groups); err != nil {
		plan.Unknown = append(plan.Unknown, fmt.Sprintf("the types of this cluster's groups: %v", err))
	}
	omitted, err := c.omittedTopics(ctx, s, groups)
	if err != nil {
		plan.Unknown = append(plan.Unknown, fmt.Sprintf("the internal topics that the patterns omit: %v", err))
	}
	plan.OmittedTopics = omitted
}

// planNameClashes finds the groups whose offsets have no place here: a share group never becomes another, nor another one.
func (c *Controller) planNameClashes(ctx context.Context, plan *api.PlanMigrationResponse, groups []groupcopy.Group) error {
	atSource := map[string]bool{}
	for _, g := range groups {
		if len(g.Topics) > 0 {
			atSource[g.ID] = g.Share()
		}
	}
	var clashes []string
	for request, more := (&ops.ListGroupsRequest{BrokerID: -1, Limit: 1000}), true; more; {
		page, err := c.plane.ListGroups(ctx, request)
		if err != nil {
			return err
		}
		for _, g := range page.Groups {
			if share, exists := atSource[g.GroupID]; exists && share != (g.Type == ops.ShareGroupType) {
				clashes = append(clashes, safetext.Name(g.GroupID))
			}
			request.After = g.GroupID
		}
		more = page.More
	}
	if len(clashes) > 0 {
		plan.Problems = append(plan.Problems, "these groups are share groups on one side only, so their offsets cannot be copied; "+
			"delete them in this cluster: "+enumerate(clashes, ", "))
	}
	return nil
}

// readGroups also says why the list may lack groups, or their offsets. Those would begin anew here, and skip their backlogs.
func (c *Controller) readGroups(ctx context.Context, topics []string) (groups []groupcopy.Group, problems []string) {
	ctx, cancel := context.WithTimeout(ctx, groupsTimeout)
	defer cancel()
	groups, err := c.groups.Read(ctx, topics)
	if err != nil {
		problems = append(problems, fmt.Sprintf("cannot read the source's groups: %v", err))
	}
	var denied []string
	for _, g := range groups {
		if g.Denied {
			denied = append(denied, safetext.Name(g.ID))
		}
	}
	if len(denied) > 0 {
		problems = append(problems, "copying offsets requires the permission read at the source, on the groups "+enumerate(denied, ", "))
	}
	return groups, problems
}

// inventory lists something that is not copied, and notes in the plan if the list is incomplete.
func inventory[T any](ctx context.Context, plan *api.PlanMigrationResponse, what string, list func(context.Context) ([]T, error)) []T {
	items, err := list(ctx)
	if err == nil && len(items) > maxListed {
		err = fmt.Errorf("only %d of %d are listed", maxListed, len(items))
		items = items[:maxListed]
	}
	if err != nil {
		plan.Unknown = append(plan.Unknown, fmt.Sprintf("the source's %s: %v", what, err))
		plan.Unlisted = append(plan.Unlisted, what)
	}
	return items
}
