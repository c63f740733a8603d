package broker

import (
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/groupcopy"
	"github.com/cpnode/cpnode/ops"
)

// groupCopyTimeout bounds how long a group's request waits for the source.
const groupCopyTimeout = 3 * time.Second

// migratesGroups reports whether a group may be at the source of a migration.
func (b *Broker) migratesGroups() bool {
	return (b.source != nil || b.copies.Any()) && b.featureLevel() >= ops.MigrationLevel && b.usesSource()
}

// awaitsMove moves a group here before its first join or commit, and reports whether it must wait for that. If members
// worked on both sides, both would process every record.
func (b *Broker) awaitsMove(ctx context.Context, group string) bool {
	if !b.migratesGroups() {
		return false
	}
	_, err, _ := b.groupMoves.Do(group, func() (any, error) { return nil, b.moveGroup(ctx, group) })
	if err != nil {
		b.logger.Warn("migration: a consumer group waits to move here", "group", group, "reason", err)
	}
	return err != nil
}

func (b *Broker) moveGroup(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	noOffsets := []ops.GroupPartitions{{GroupID: group, Partitions: []ops.LogRef{{}}}}
	found, err := b.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: noOffsets, Locate: true}, api.Stale())
	if ops.HasCode(err, ops.InvalidRequest) { // the coordinator rejects such an id
		return nil
	}
	if err != nil || found.Groups[0].Location == ops.LocationHere {
		return err
	}
	atSource, copies := found.Groups[0].Location == ops.LocationSource, b.copiesWithSource()
	switch {
	case len(copies) == 0 && atSource:
		return errors.New("this broker does not know the copied topics yet")
	case len(copies) == 0:
		return nil
	}
	// A group without offsets here may be new at the source. But it may as well be unrelated, and must not depend on it.
	err = b.groupCopier.Move(ctx, group, copies)
	if atSource || errors.Is(err, groupcopy.ErrHasMembers) || errors.Is(err, groupcopy.ErrUnstable) {
		return err
	}
	return nil
}

func (b *Broker) copiesWithSource() (copies []ops.TopicInfo) {
	for _, t := range b.copies.All() {
		if t.Migration.HasSource() {
			copies = append(copies, t)
		}
	}
	return copies
}

// refreshOffsets copies a group's offsets of the topics that an OffsetFetch names, since a consumer that uses assign
// never joins. Tools, which ask for all topics, get the offsets of a few seconds ago.
func (b *Broker) refreshOffsets(ctx context.Context, g *groupOffsets) error {
	if len(g.copied) == 0 || !b.usesSource() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	some := g.copied[:min(len(g.copied), b.planeLimits().Items)]
	request := &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: g.request.Group, Partitions: some}}, Locate: true}
	found, err := b.plane.GetOffsets(ctx, request)
	if err != nil {
		return err
	}
	location := found.Groups[0].Location
	if location == ops.LocationHere && len(found.Groups[0].Offsets) == len(g.copied) {
		return nil
	}
	err = b.groupCopier.Refresh(ctx, g.request.Group, g.copies)
	if location == ops.LocationSource || errors.Is(err, groupcopy.ErrUnstable) {
		return err
	}
	return nil // the copy stays readable without its source
}

func (g *groupOffsets) noteCopy(topic *ops.TopicInfo, log ops.LogRef) {
	if !topic.Migration.HasSource() {
		return
	}
	if len(g.copies) == 0 || g.copies[len(g.copies)-1].TopicID != topic.TopicID {
		g.copies = append(g.copies, *topic)
	}
	g.copied = append(g.copied, log)
}
