package migrate

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/migrate/internal/giveback"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// idleGroups returns the topic's offsets that must go back, and a note for each group of which some will not be returned. It
// fails if a group that has moved has members here, or if a sealed topic has any consumers at the source.
func (c *Controller) idleGroups(ctx context.Context, t *ops.TopicInfo) (idle []giveback.Group, notes []string, err error) {
	moved, err := c.movedGroups(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	groups, err := c.groups.Read(ctx, []string{t.TopicName})
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the source's groups: %w", err)
	}
	atSource := map[string]groupcopy.Group{}
	for _, g := range groups {
		if g.Members > 0 && !isUnsealed(t) && slices.Contains(g.Topics, t.TopicName) {
			return nil, nil, invalid("group %s has members at the source: stop them first", safetext.Name(g.ID))
		}
		atSource[g.ID] = g
	}
	for _, g := range moved {
		there := atSource[g.ID]
		g.Offsets = offsetsToReturn(&g, there.Offsets(t.TopicName))
		if len(g.Offsets) == 0 {
			continue
		}
		obstacle, err := c.obstacleToReturn(ctx, &g, &there)
		if err != nil {
			return nil, nil, err
		}
		if obstacle != "" {
			notes = append(notes,
				fmt.Sprintf("group %s: its offsets of %s are not returned: %s", safetext.Name(g.ID), t.TopicName, obstacle))
			continue
		}
		idle = append(idle, g)
		if kept := g.Conflicts(there.Offsets(t.TopicName)); len(kept) > 0 {
			notes = append(notes, keptNote(t, g.ID, kept))
		}
	}
	return idle, notes, nil
}

// revertGroup commits at the source what one group has committed here. That is never done without a request: a group that is only
// tried here, or runs on a staging cluster, would make the real one skip records.
func (c *Controller) revertGroup(
	ctx context.Context, t *ops.TopicInfo, r *api.RevertMigrationRequest, response *api.RevertMigrationResponse,
) error {
	g, err := c.movedGroup(ctx, t, r.GroupID)
	if err != nil || len(g.Offsets) == 0 {
		return err
	}
	name := safetext.Name(g.ID)
	if !t.Migration.FollowsSource() {
		return invalid("group %s reads topic %s, which no longer follows the source: revert that topic first", name, t.TopicName)
	}
	there, err := c.groupAtSource(ctx, t, g.ID)
	if err != nil {
		return err
	}
	g.Offsets = offsetsToReturn(&g, there.Offsets(t.TopicName))
	if len(g.Offsets) == 0 {
		return nil
	}
	obstacle, err := c.obstacleToReturn(ctx, &g, &there)
	if err != nil {
		return err
	}
	if obstacle != "" {
		return invalid("the offsets of group %s cannot be returned to the source: %s", name, obstacle)
	}
	g.Kept = g.Conflicts(there.Offsets(t.TopicName))
	if !r.DryRun { // before the seal, an offset means the same on both sides
		if err := (giveback.Config{Plane: c.plane, Source: c.source}).ReturnGroup(ctx, t, &g); err != nil {
			return err
		}
	}
	response.GroupOffsets = int64(len(g.Offsets) - len(g.Kept))
	if len(g.Kept) > 0 {
		response.Notes = keptNote(t, g.ID, g.Kept)
	}
	return nil
}

// groupAtSource is zero if the source has no such group that reads the topic.
func (c *Controller) groupAtSource(ctx context.Context, t *ops.TopicInfo, id string) (none groupcopy.Group, err error) {
	cluster, err := c.sourceOf(ctx, t)
	if err != nil {
		return none, err
	}
	if err := cluster.Err(); err != nil {
		return none, err
	}
	groups, err := c.groups.Read(ctx, []string{t.TopicName})
	if err != nil {
		return none, fmt.Errorf("cannot read the source's groups: %w", err)
	}
	if i := slices.IndexFunc(groups, func(g groupcopy.Group) bool { return g.ID == id }); i >= 0 {
		return groups[i], nil
	}
	return none, nil
}

// obstacleToReturn says why the source takes none of a group's offsets; it is empty if it does.
func (c *Controller) obstacleToReturn(ctx context.Context, g *giveback.Group, there *groupcopy.Group) (string, error) {
	switch {
	case there.Members > 0:
		return "it has members at the source", nil
	case len(there.Topics) > 0 && there.Share() != g.Share:
		return "a group of another type has its name at the source", nil
	case !g.Share:
		return "", nil
	}
	if serves, err := c.groups.ServesShares(ctx); err != nil || serves {
		return "", err
	}
	return "the source has no share groups", nil
}

func keptNote(t *ops.TopicInfo, group string, kept []giveback.Conflict) string {
	var places []string
	for _, k := range kept {
		places = append(places, fmt.Sprintf("%d in %s-%d (here %d)", k.AtSource, t.TopicName, k.Partition, k.Here))
	}
	return fmt.Sprintf("group %s has committed at the source since its offsets were copied, so the source's offsets are left unchanged: %s",
		safetext.Name(group), enumerate(places, ", "))
}

// logKept has the last word, since a group can commit at the source after the revert was requested.
func (c *Controller) logKept(t *ops.TopicInfo, groups []giveback.Group) {
	for _, g := range groups {
		if len(g.Kept) > 0 {
			c.logger.Warn("a revert has left offsets at the source unchanged", "topic", t.TopicName, "reason", keptNote(t, g.ID, g.Kept))
		}
	}
}

func (c *Controller) movedGroups(ctx context.Context, t *ops.TopicInfo) (moved []giveback.Group, err error) {
	for request := (&ops.ListGroupsRequest{BrokerID: -1, Limit: 1000}); ; {
		page, err := c.plane.ListGroups(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, listed := range page.Groups {
			g, err := c.movedGroup(ctx, t, listed.GroupID)
			if err != nil {
				return nil, err
			}
			if len(g.Offsets) > 0 {
				moved = append(moved, g)
			}
			request.After = listed.GroupID
		}
		if !page.More {
			return moved, nil
		}
	}
}

// movedGroup fails if the group has members that would lose the topic. Those that work on other topics may stay.
func (c *Controller) movedGroup(ctx context.Context, t *ops.TopicInfo, id string) (none giveback.Group, err error) {
	request := &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: id, TopicIDs: []store.TopicID{t.TopicID}}}, Migrated: true}
	response, err := c.plane.GetOffsets(ctx, request, api.Stale())
	if err != nil {
		return none, err
	}
	found := response.Groups[0].Migrated
	if found.Members > 0 && slices.ContainsFunc(found.Offsets, func(o ops.MigratedOffset) bool { return !o.Follows }) {
		kind := "group"
		if found.Share {
			kind = "share group"
		}
		return none, invalid("%s %s has members in this cluster: stop them first", kind, safetext.Name(id))
	}
	moved := filter(found.Offsets, func(o ops.MigratedOffset) bool { return (o.Changed || !o.Follows) && o.Offset >= 0 })
	return giveback.Group{ID: id, Share: found.Share, Offsets: moved}, nil
}

// offsetsToReturn are those that were set here, and those that the source has lost: it expires the offsets of a group that has
// moved away, also in a quiet partition that the group never commits here.
func offsetsToReturn(g *giveback.Group, atSource map[int32]int64) []ops.MigratedOffset {
	return filter(g.Offsets, func(o ops.MigratedOffset) bool {
		_, exists := atSource[o.Partition]
		return o.Changed || !exists
	})
}
