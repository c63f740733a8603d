package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/migrate/internal/admin"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

// A migration only adds keys to a group's config. The state does not record which keys were copied, so replacing or removing a key
// could undo what an operator has set here.

// groupConfigCopy is what a migration does with the configs of the source's groups.
type groupConfigCopy struct {
	*admin.GroupConfigs
	groups []api.PlannedGroupConfig // by id
	// missing has the keys that are copied and are not set here yet, by group id.
	missing map[string]map[string]string
}

// readGroupConfigs compares the configs of the groups that consume topics with their configs here.
func (c *Controller) readGroupConfigs(ctx context.Context, source *admin.Cluster, groups []groupcopy.Group) (*groupConfigCopy, error) {
	var ids []string
	for _, g := range groups {
		if len(g.Topics) > 0 {
			ids = append(ids, g.ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, groupsTimeout)
	defer cancel()
	atSource, err := source.ReadGroupConfigs(ctx, ids)
	if err != nil {
		return nil, err
	}
	result := &groupConfigCopy{GroupConfigs: atSource, missing: map[string]map[string]string{}}
	for some := range slices.Chunk(slices.Sorted(maps.Keys(atSource.Own)), c.limits().Items) {
		listed, err := c.plane.ListGroupConfigs(ctx, &ops.ListGroupConfigsRequest{GroupIDs: some})
		if err != nil {
			return nil, err
		}
		here := map[string]map[string]string{}
		for _, g := range listed.Groups {
			here[g.GroupID] = g.Config
		}
		for _, id := range some {
			result.add(id, here[id])
		}
	}
	return result, nil
}

// add decides for each key of a group at the source whether it is copied.
func (r *groupConfigCopy) add(id string, here map[string]string) {
	planned := api.PlannedGroupConfig{GroupID: id, Config: map[string]string{}}
	missing := map[string]string{}
	config := groupconfig.ParseConfig(r.Own[id])
	for _, key := range slices.Sorted(maps.Keys(config)) {
		value := config[key]
		own, isSetHere := here[key]
		var reason string
		switch {
		case groupconfig.Find(key) == nil:
			reason = "cpnode has no such key"
		case groupconfig.Validate(map[string]string{key: value}, nil) != nil:
			reason = "cpnode does not support this value"
		case isSetHere && own != value:
			reason = fmt.Sprintf("the group keeps the value %q that it has in this cluster", own)
		}
		if reason != "" {
			planned.Skipped = append(planned.Skipped, fmt.Sprintf("%.100s=%.100s: %s", key, value, reason))
			continue
		}
		planned.Config[key] = value
		if !isSetHere {
			missing[key] = value
		}
	}
	r.groups = append(r.groups, planned)
	if len(missing) > 0 {
		r.missing[id] = missing
	}
}

func (c *Controller) storeGroupConfigs(ctx context.Context, configs *groupConfigCopy) error {
	for _, id := range slices.Sorted(maps.Keys(configs.missing)) {
		if _, err := c.plane.PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: id, Config: configs.missing[id]}); err != nil {
			return fmt.Errorf("cannot copy the config of group %s: %w", safetext.Name(id), err)
		}
		c.logger.Info("copied the config of a group", "group", id, "config", configs.missing[id])
	}
	return nil
}

// startGroupConfigs copies the configs, and returns a warning for everything that it has not copied. A failure at the source is only a
// warning, because followGroupConfigs tries again.
func (c *Controller) startGroupConfigs(ctx context.Context, s *selection, groups []groupcopy.Group) (warnings []string, _ error) {
	configs, err := c.readGroupConfigs(ctx, s.Cluster, groups)
	if err != nil {
		return []string{fmt.Sprintf("the configs of the source's groups are not copied yet: %v", err)}, nil
	}
	var skipped []string
	for _, g := range configs.groups {
		for _, line := range g.Skipped {
			skipped = append(skipped, "group "+safetext.Name(g.GroupID)+", "+line)
		}
	}
	if len(skipped) > 0 {
		warnings = append(warnings, "these group configs are not copied: "+enumerate(skipped, "; "))
	}
	return append(warnings, c.checkGroupConfigs(ctx, s, configs)...), c.storeGroupConfigs(ctx, configs)
}

// followGroupConfigs copies the keys that were added at the source, for the groups that have not moved here.
func (c *Controller) followGroupConfigs(ctx context.Context, groups []groupcopy.Group) error {
	groups = filter(groups, func(g groupcopy.Group) bool { return !g.Moved })
	if len(groups) == 0 {
		return nil
	}
	source, err := admin.Describe(ctx, c.source)
	if err != nil {
		return err
	}
	configs, err := c.readGroupConfigs(ctx, source, groups)
	if err != nil {
		return fmt.Errorf("cannot copy the configs of the source's groups: %w", err)
	}
	return c.storeGroupConfigs(ctx, configs)
}

func (c *Controller) planGroupConfigs(ctx context.Context, plan *api.PlanMigrationResponse, s *selection, groups []groupcopy.Group) {
	configs, err := c.readGroupConfigs(ctx, s.Cluster, groups)
	if err != nil {
		plan.Unknown = append(plan.Unknown, fmt.Sprintf("the configs of the source's groups: %v", err))
		return
	}
	plan.GroupConfigs = configs.groups[:min(len(configs.groups), maxListed)]
	plan.Checks = append(plan.Checks, c.checkGroupConfigs(ctx, s, configs)...)
	if len(configs.Others) > 0 {
		plan.Checks = append(plan.Checks, "these groups have configs at the source that are not copied, because they consume none of "+
			"the topics now: "+enumerateNames(configs.Others))
	}
}

// checkGroupConfigs returns warnings for the configs that cannot be read, and for copied configs that will not work as at the source.
func (c *Controller) checkGroupConfigs(ctx context.Context, s *selection, configs *groupConfigCopy) (warnings []string) {
	if len(configs.Denied) > 0 {
		warnings = append(warnings, "copying group configs, such as dead-letter topics, requires the permission describe_configs at "+
			"the source, on the groups "+enumerateNames(configs.Denied))
	}
	var rejected, omitted []string
	for _, g := range configs.groups {
		if check := c.config.CheckGroupConfig; check != nil {
			if err := check(nil, g.Config); err != nil {
				rejected = append(rejected, fmt.Sprintf("group %s, %v", safetext.Name(g.GroupID), err))
			}
		}
		if topic := g.Config[groupconfig.DeadLetterTopic.Name]; topic != "" && !s.has(topic) {
			omitted = append(omitted, topic)
		}
	}
	if len(rejected) > 0 {
		warnings = append(warnings, "these group configs are copied, but the brokers' settings in this cluster do not allow them, so "+
			"the nearest bound applies, or failed records wait: "+enumerate(rejected, "; "))
	}
	omitted = slices.Compact(slices.Sorted(slices.Values(omitted)))
	here, _ := c.find(ctx, omitted) // after an error, all of them are listed
	if omitted = filter(omitted, func(name string) bool { return here[name] == nil }); len(omitted) > 0 {
		warnings = append(warnings, "failed records of share groups wait until their dead-letter topics exist; also migrate "+
			enumerate(omitted, ", "))
	}
	return warnings
}

func enumerateNames(ids []string) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = safetext.Name(id)
	}
	return enumerate(names, ", ")
}
