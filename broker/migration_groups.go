package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/groupcopy"
	"github.com/cpnode/cpnode/ops"
)

// groupCopyTimeout bounds how long a group's request waits for the source.
const groupCopyTimeout = 3 * time.Second

// followsCopies reports whether this broker knows of a migration, or is configured for one.
func (b *Broker) followsCopies() bool { return b.source != nil || b.copies.Any() }

// missesCopies reports whether b.copies may lack some. A broker without disks lists the topics only if it has a source.
func (b *Broker) missesCopies() bool { return b.source == nil && b.planeHas.stateless }

// joinWait returns the error code for a member that cannot join its group yet, or 0.
func (b *Broker) joinWait(ctx context.Context, group string, isNew bool) int16 {
	if b.followsCopies() || isNew && b.missesCopies() {
		return b.awaitMove(ctx, group)
	}
	return 0
}

// commitWait is joinWait for a commit. One of no member may be the first sign of its group.
func (b *Broker) commitWait(ctx context.Context, commit *group.Commit) int16 {
	ofCopy := func(o ops.CommittedOffset) bool {
		topic, _ := b.topics.Find(ctx, "", o.TopicID, 0) // the handler has cached it
		return topic != nil && topic.Migration.HasSource()
	}
	if commit.Generation < 0 && (b.followsCopies() || b.missesCopies() && slices.ContainsFunc(commit.Offsets, ofCopy)) {
		return b.awaitMove(ctx, commit.Group)
	}
	return 0
}

// awaitMove moves a group here before its first join or commit, and returns an error code while it cannot. If members
// worked on both sides, both would process every record.
func (b *Broker) awaitMove(ctx context.Context, id string) int16 {
	if b.featureLevel() < ops.MigrationLevel || !b.usesSource() || !group.ValidID(id) { // the coordinator rejects such an id
		return 0
	}
	if !b.brokers.InService() { // after COORDINATOR_LOAD_IN_PROGRESS, a client would not look for another broker
		return kerr.NotCoordinator.Code
	}
	_, err, _ := b.groupMoves.Do(id, func() (any, error) { return nil, b.moveGroup(ctx, id) })
	if err != nil {
		b.logger.Warn("migration: a consumer group waits to move here", "group", id, "reason", err)
		return kerr.CoordinatorLoadInProgress.Code
	}
	return 0
}

func (b *Broker) moveGroup(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	noOffsets := []ops.GroupPartitions{{GroupID: group, Partitions: []ops.LogRef{{}}}}
	found, err := b.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: noOffsets, Locate: true}, api.Stale())
	if err != nil || found.Groups[0].Location == ops.LocationHere {
		return err
	}
	atSource, copies := found.Groups[0].Location == ops.LocationSource, b.copiesWithSource()
	switch {
	case b.source == nil && atSource:
		return errors.New("migration.source.file is not set on this broker")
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
