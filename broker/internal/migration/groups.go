package migration

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var errNoSourceFile = errors.New("migration.source.file is not set on this broker")

// move returns nil if a group may work here, after it has taken the group's offsets from the source where that is needed. An error
// says why the group must wait.
func (s *Service) move(ctx context.Context, a arrival) error {
	if !groupcopy.ReadsTopics(a.protocol) {
		return s.checkCoordinatingGroup(ctx, a)
	}
	return s.movePartitions(ctx, a)
}

// checkCoordinatingGroup keeps a group that reads no topics, such as that of Connect's workers, from electing a leader in each
// cluster. Nothing tells which topics it depends on, so every migration counts.
func (s *Service) checkCoordinatingGroup(ctx context.Context, a arrival) error {
	copies := s.copiesWithSource()
	if len(copies) == 0 {
		return nil
	}
	here, err := s.plane.DescribeGroups(ctx, &ops.DescribeGroupsRequest{GroupIDs: []string{a.group}}, api.Stale())
	if err != nil || here.Groups[0].Members > 0 {
		return err
	}
	err = s.groupCopier.AwaitPeers(ctx, a.group, a.protocol, copies)
	switch {
	case errors.Is(err, groupcopy.ErrHasMembers):
		s.workersSeen.record(a.group, time.Now())
		return err
	case s.workersSeen.isRecent(a.group, time.Now()):
		return errMayRejoin
	case here.Groups[0].ProtocolType != a.protocol && anyUnsealed(copies):
		return err
	}
	return nil // the group has worked here before, or the switch is over, so it must not depend on the source any more
}

// movePartitions moves a group's offsets of the copies that the arrival concerns. It asks the source unless the group is at work
// here, because a group that has moved may have gone back since.
func (s *Service) movePartitions(ctx context.Context, a arrival) error {
	copies, err := s.copiesOf(ctx, a.topics)
	if err != nil {
		return err
	}
	if len(copies) == 0 {
		if a.topics == nil && s.mayMissCopies() && a.protocol != ops.ShareGroupType {
			return s.moveWholeGroup(ctx, a.group) // which needs no list of copies to see that the group must wait
		}
		return nil
	}
	location, err := s.locateGroup(ctx, a, copies)
	switch {
	case err != nil:
		return err
	case location.hasMoved() && location.members > 0, a.commits != nil && location.here == len(a.commits):
		return nil
	case s.source == nil && location.atSource > 0:
		return errNoSourceFile
	}
	err = s.groupCopier.Take(ctx, a.copyStep(), a.group, copies)
	if errors.Is(err, groupcopy.ErrHasMembers) && location.hasMoved() && !anyUnsealed(copies) {
		// A member that was forgotten at the fenced source must not keep the application from restarting here.
		if location, err := s.locateGroup(ctx, a, copies); err != nil || location.hasMoved() {
			return err
		}
	}
	// A group waits for a source that cannot be asked only if it is known to have offsets there, or if they may not be copied yet.
	// Otherwise an outage of the source would stop the groups that have nothing to do with it.
	if location.atSource > 0 || sourceForbidsMove(err) || (location.here == 0 && s.anyNew(copies)) {
		return err
	}
	return nil
}

// moveWholeGroup moves a group with all its offsets, permanently.
func (s *Service) moveWholeGroup(ctx context.Context, groupID string) error {
	noOffsets := []ops.GroupPartitions{{GroupID: groupID, Partitions: []ops.LogRef{{}}}} // only the location is wanted
	found, err := s.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: noOffsets, Locate: true}, api.Stale())
	if err != nil || found.Groups[0].Location == ops.LocationHere {
		return err
	}
	atSource := found.Groups[0].Location == ops.LocationSource
	copies := s.copiesWithSource()
	switch {
	case s.source == nil && atSource:
		return errNoSourceFile
	case len(copies) == 0 && atSource:
		return errors.New("this broker does not know the copied topics yet")
	case len(copies) == 0:
		return nil
	}
	if err := s.groupCopier.Take(ctx, groupcopy.Move, groupID, copies); atSource || sourceForbidsMove(err) {
		return err
	}
	return nil
}

// sourceForbidsMove reports whether the source has responded, and its state of the group forbids a move. It is false if the source could
// not be asked: a group without offsets here may be new at the source, but it may as well be unrelated, and must not depend on it.
func sourceForbidsMove(err error) bool {
	return errors.Is(err, groupcopy.ErrHasMembers) || errors.Is(err, groupcopy.ErrUnstable) || errors.Is(err, groupcopy.ErrBehind)
}

// copyStep returns what the copier of groups is to do for the arrival.
func (a *arrival) copyStep() groupcopy.Step {
	switch {
	case a.commits != nil:
		return groupcopy.AwaitEmpty
	case a.protocol == ops.ShareGroupType:
		return groupcopy.MoveShares
	}
	return groupcopy.Move
}

func anyUnsealed(copies []ops.TopicInfo) bool {
	return slices.ContainsFunc(copies, func(t ops.TopicInfo) bool { return t.Migration.Unsealed() })
}

// newCopyTime is how long `cpnode migrate start` may take to copy the groups' offsets after it has created a copy.
const newCopyTime = 30 * time.Second

// anyNew reports whether a copy is so new that a group may lack offsets here only because they are not copied yet. A consumer that
// was waiting for the topic arrives at just that time, and would skip its backlog if it went on without the source.
func (s *Service) anyNew(copies []ops.TopicInfo) bool {
	return slices.ContainsFunc(copies, func(t ops.TopicInfo) bool {
		age, known := s.copies.StateAge(t.TopicID)
		return t.Migration.FollowsSource() && t.Migration.Attempt == 0 && age < newCopyTime && (known || !s.mayMissCopies())
	})
}

// copiesOf returns the copies among the named topics, or all copies if topics is nil.
func (s *Service) copiesOf(ctx context.Context, topics []string) (copies []ops.TopicInfo, err error) {
	if topics == nil {
		return s.copiesWithSource(), nil
	}
	for _, name := range topics { // s.copies may lack one that was just created
		t, err := s.config.Topics.Find(ctx, name, store.TopicID{}, 0)
		if err != nil {
			return nil, err
		}
		if t != nil && t.Migration.HasSource() {
			copies = append(copies, *t)
		}
	}
	return copies, nil
}

// copiesWithSource returns the copies that this broker knows, except those that have no source.
func (s *Service) copiesWithSource() (copies []ops.TopicInfo) {
	for _, t := range s.copies.All() {
		if t.Migration.HasSource() {
			copies = append(copies, t)
		}
	}
	return copies
}

// groupLocation says in which cluster a group commits its offsets of some partitions.
type groupLocation struct {
	members        int32                // the group's members in this cluster
	here, atSource int                  // the number of offsets that are committed in each cluster
	beyond         []ops.MigratedOffset // the offsets that the copy has not reached
}

// hasMoved reports whether the group has offsets of the partitions, and commits all of them here.
func (l *groupLocation) hasMoved() bool { return l.here > 0 && l.atSource == 0 }

func (l *groupLocation) add(found *ops.MigratedOffsets) {
	l.members = found.Members
	for _, o := range found.Offsets {
		if o.Follows {
			l.atSource++
		} else {
			l.here++
		}
		if o.Beyond {
			l.beyond = append(l.beyond, o)
		}
	}
}

// locateGroup reads the location of the partitions of a commit, or for a member that of all partitions of the copies.
func (s *Service) locateGroup(ctx context.Context, a arrival, copies []ops.TopicInfo) (location groupLocation, err error) {
	maxItems := s.config.Limits().Items
	var asked []ops.GroupPartitions
	for some := range slices.Chunk(a.commits, maxItems) {
		asked = append(asked, ops.GroupPartitions{GroupID: a.group, Partitions: some})
	}
	if a.commits == nil {
		for _, t := range copies {
			asked = append(asked, ops.GroupPartitions{GroupID: a.group, TopicIDs: []store.TopicID{t.TopicID}})
		}
	}
	_, err = split.Each(asked, maxItems, func(_ int, some []ops.GroupPartitions) error {
		found, err := s.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: some, Migrated: true})
		if err != nil {
			return err
		}
		for i := range some {
			location.add(&found.Groups[i].Migrated)
		}
		return nil
	})
	return location, err
}
