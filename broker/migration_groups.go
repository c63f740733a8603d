package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// groupCopyTimeout bounds how long a group's request waits for the source.
const groupCopyTimeout = 3 * time.Second

// followsCopies reports whether this broker knows of a migration, or is configured for one.
func (b *Broker) followsCopies() bool { return b.source != nil || b.copies.Any() }

// missesCopies reports whether b.copies may lack some. A broker without disks lists the topics only if it has a source.
func (b *Broker) missesCopies() bool { return b.source == nil && b.planeHas.stateless }

// arrival is a member that wants to join its group here, or a commit of no member.
type arrival struct {
	group    string
	protocol string       // the protocol type of a member
	topics   []string     // that a member subscribes to; nil if that is not known
	commits  []ops.LogRef // the partitions of copies in a commit
}

// joinWait returns the error code for a member that cannot join its group yet, or 0.
func (b *Broker) joinWait(ctx context.Context, member arrival, isNew bool) int16 {
	if b.followsCopies() || (isNew && b.missesCopies()) {
		return b.awaitMove(ctx, member)
	}
	return 0
}

func classicArrival(r *kmsg.JoinGroupRequest) arrival {
	member := arrival{group: r.Group, protocol: r.ProtocolType}
	if len(r.Protocols) > 0 {
		member.topics = groupcopy.Subscription(r.ProtocolType, r.Protocols[0].Metadata)
	}
	return member
}

func hasRegex(r *kmsg.ConsumerGroupHeartbeatRequest) bool {
	return r.SubscribedTopicRegex != nil && *r.SubscribedTopicRegex != ""
}

func consumerArrival(r *kmsg.ConsumerGroupHeartbeatRequest) arrival {
	member := arrival{group: r.Group, protocol: groupcopy.ConsumerProtocol}
	if !hasRegex(r) {
		member.topics = r.SubscribedTopicNames
	}
	return member
}

// shareWait is joinWait for a heartbeat that joins a share group, or changes a subscription.
func (b *Broker) shareWait(ctx context.Context, r *kmsg.ShareGroupHeartbeatRequest) int16 {
	if r.MemberEpoch < 0 || len(r.SubscribedTopicNames) == 0 {
		return 0
	}
	return b.joinWait(ctx, arrival{group: r.GroupID, protocol: ops.ShareGroupType, topics: r.SubscribedTopicNames}, r.MemberEpoch == 0)
}

// commitWait is joinWait for a commit. One of no member may be the first sign of its group.
func (b *Broker) commitWait(ctx context.Context, commit *group.Commit) int16 {
	if commit.Generation >= 0 || (!b.followsCopies() && !b.missesCopies()) {
		return 0
	}
	a := arrival{group: commit.Group, protocol: groupcopy.ConsumerProtocol}
	for _, o := range commit.Offsets {
		topic, _ := b.topics.Find(ctx, "", o.TopicID, 0) // the handler has cached it
		if topic != nil && topic.Migration.HasSource() {
			a.commits = append(a.commits, ops.LogRef{TopicID: o.TopicID, Partition: o.Partition})
			a.topics = append(a.topics, topic.TopicName)
		}
	}
	if len(a.commits) == 0 {
		return 0
	}
	return b.awaitMove(ctx, a)
}

// syncWait is joinWait for the assignment of a classic group. Its leader reads the metadata after it has joined, and may find a
// copy that has appeared since.
func (b *Broker) syncWait(ctx context.Context, r *kmsg.SyncGroupRequest) int16 {
	if !b.followsCopies() || (r.ProtocolType != nil && *r.ProtocolType != groupcopy.ConsumerProtocol) {
		return 0
	}
	a := arrival{group: r.Group, protocol: groupcopy.ConsumerProtocol}
	for _, member := range r.GroupAssignment {
		a.topics = append(a.topics, groupcopy.Assignment(member.MemberAssignment)...)
	}
	if len(a.topics) == 0 {
		return 0
	}
	code := b.awaitMove(ctx, a)
	if code == kerr.CoordinatorLoadInProgress.Code { // clients do not expect that here; they join again, and wait there
		return kerr.RebalanceInProgress.Code
	}
	return code
}

// groupMigrations has members wait that were here before a copy of one of their topics appeared.
type groupMigrations struct{ broker *Broker }

// MayAssign implements group.Migrations.
func (m groupMigrations) MayAssign(ctx context.Context, id string, share bool, topics []string) bool {
	b := m.broker
	if !b.movesGroups() {
		return true
	}
	a := arrival{group: id, protocol: groupcopy.ConsumerProtocol, topics: topics}
	if share {
		a.protocol = ops.ShareGroupType
	}
	return b.tryMove(ctx, a) == nil
}

func (b *Broker) movesGroups() bool { return b.featureLevel() >= ops.MigrationLevel && b.usesSource() }

// awaitMove moves a group here before its first join or commit, and returns an error code while it cannot. If members
// worked on both sides, both would process every record.
func (b *Broker) awaitMove(ctx context.Context, a arrival) int16 {
	if !b.movesGroups() || !group.ValidID(a.group) { // the coordinator rejects such an id
		return 0
	}
	if !b.brokers.InService() { // after COORDINATOR_LOAD_IN_PROGRESS, a client would not look for another broker
		return kerr.NotCoordinator.Code
	}
	a.topics = slices.Compact(slices.Sorted(slices.Values(a.topics)))
	_, err, _ := b.groupMoves.Do(fmt.Sprintf("%q %q %q %v", a.group, a.protocol, a.topics, a.commits), func() (any, error) {
		return nil, b.tryMove(ctx, a)
	})
	if err != nil {
		return kerr.CoordinatorLoadInProgress.Code
	}
	return 0
}

func (b *Broker) tryMove(ctx context.Context, a arrival) error {
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	err := b.admit(ctx, a)
	if err != nil {
		b.logger.Warn("migration: a consumer group waits to move here", "group", a.group, "reason", err)
	}
	return err
}

func (b *Broker) admit(ctx context.Context, a arrival) error {
	switch {
	case !groupcopy.ReadsTopics(a.protocol):
		return b.admitPeer(ctx, a)
	case b.featureLevel() >= ops.GroupPartitionsLevel:
		return b.movePartitions(ctx, a)
	case a.protocol == ops.ShareGroupType:
		return nil
	}
	return b.moveGroup(ctx, a.group)
}

// admitPeer keeps a group such as Connect's from electing a leader on each side. Nothing tells which topics it depends on, so
// every migration counts.
func (b *Broker) admitPeer(ctx context.Context, a arrival) error {
	copies := b.copiesWithSource()
	if len(copies) == 0 {
		return nil
	}
	here, err := b.plane.DescribeGroups(ctx, &ops.DescribeGroupsRequest{GroupIDs: []string{a.group}}, api.Stale())
	if err != nil || here.Groups[0].Members > 0 {
		return err
	}
	err = b.groupCopier.AwaitPeers(ctx, a.group, a.protocol, copies)
	if errors.Is(err, groupcopy.ErrHasMembers) || (here.Groups[0].ProtocolType != a.protocol && anyUnsealed(copies)) {
		return err
	}
	return nil // it has worked here before, or the switch is over: it must not depend on the source any more
}

func anyUnsealed(copies []ops.TopicInfo) bool {
	return slices.ContainsFunc(copies, func(t ops.TopicInfo) bool { return t.Migration.Unsealed() })
}

// movePartitions asks the source unless the group is at work here: one that has moved may have gone back since.
func (b *Broker) movePartitions(ctx context.Context, a arrival) error {
	copies, err := b.copiesOf(ctx, a.topics)
	if err != nil {
		return err
	}
	if len(copies) == 0 {
		if a.topics == nil && b.missesCopies() && a.protocol != ops.ShareGroupType {
			return b.moveGroup(ctx, a.group) // which needs no list of copies to see that the group must wait
		}
		return nil
	}
	place, err := b.locateGroup(ctx, a, copies)
	switch {
	case err != nil:
		return err
	case place.moved() && place.members > 0, a.commits != nil && place.here == len(a.commits):
		return nil
	case b.source == nil && place.atSource > 0:
		return errNoSourceFile
	}
	err = b.groupCopier.Take(ctx, a.step(), a.group, copies)
	if errors.Is(err, groupcopy.ErrHasMembers) && place.moved() && !anyUnsealed(copies) {
		// A member that was forgotten behind the fence must not keep the application from restarting here.
		if place, err := b.locateGroup(ctx, a, copies); err != nil || place.moved() {
			return err
		}
	}
	if place.atSource > 0 || mustWait(err) || (place.here == 0 && b.anyNew(copies)) {
		return err
	}
	return nil
}

// newCopyTime is how long start may take to copy the groups' offsets after it has created a copy.
const newCopyTime = 30 * time.Second

// anyNew reports whether a group may lack offsets here only because they are not copied yet. A consumer that was waiting for the
// topic arrives at just that time, and would skip its backlog if it went on without the source.
func (b *Broker) anyNew(copies []ops.TopicInfo) bool {
	return slices.ContainsFunc(copies, func(t ops.TopicInfo) bool {
		age, known := b.copies.StateAge(t.TopicID)
		return t.Migration.FollowsSource() && t.Migration.Attempt == 0 && age < newCopyTime && (known || !b.missesCopies())
	})
}

var errNoSourceFile = errors.New("migration.source.file is not set on this broker")

// mustWait is false if the source could not be asked. A group without offsets here may be new at the source. But it may as well
// be unrelated, and must not depend on it.
func mustWait(err error) bool {
	return errors.Is(err, groupcopy.ErrHasMembers) || errors.Is(err, groupcopy.ErrUnstable) || errors.Is(err, groupcopy.ErrBehind)
}

func (a *arrival) step() groupcopy.Step {
	switch {
	case a.commits != nil:
		return groupcopy.AwaitEmpty
	case a.protocol == ops.ShareGroupType:
		return groupcopy.MoveShares
	}
	return groupcopy.Move
}

// copiesOf returns the copies among some topics; nil stands for all.
func (b *Broker) copiesOf(ctx context.Context, topics []string) (copies []ops.TopicInfo, err error) {
	if topics == nil {
		return b.copiesWithSource(), nil
	}
	for _, name := range topics { // b.copies may lack one that was just created
		t, err := b.topics.Find(ctx, name, store.TopicID{}, 0)
		if err != nil {
			return nil, err
		}
		if t != nil && t.Migration.HasSource() {
			copies = append(copies, *t)
		}
	}
	return copies, nil
}

// groupPlace counts a group's offsets of some copies by their side.
type groupPlace struct {
	members        int32
	here, atSource int
	beyond         []ops.MigratedOffset // those that the copy has not reached
}

func (p *groupPlace) moved() bool { return p.here > 0 && p.atSource == 0 }

// locateGroup reads the partitions of a commit, or else all of the copies.
func (b *Broker) locateGroup(ctx context.Context, a arrival, copies []ops.TopicInfo) (place groupPlace, err error) {
	var asked []ops.GroupPartitions
	for some := range slices.Chunk(a.commits, b.planeLimits().Items) {
		asked = append(asked, ops.GroupPartitions{GroupID: a.group, Partitions: some})
	}
	if a.commits == nil {
		for _, t := range copies {
			asked = append(asked, ops.GroupPartitions{GroupID: a.group, TopicIDs: []store.TopicID{t.TopicID}})
		}
	}
	_, err = split.Each(asked, b.planeLimits().Items, func(_ int, some []ops.GroupPartitions) error {
		found, err := b.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: some, Migrated: true})
		for i := 0; err == nil && i < len(some); i++ {
			place.add(&found.Groups[i].Migrated)
		}
		return err
	})
	return place, err
}

func (p *groupPlace) add(found *ops.MigratedOffsets) {
	p.members = found.Members
	for _, o := range found.Offsets {
		if o.Follows {
			p.atSource++
		} else {
			p.here++
		}
		if o.Beyond {
			p.beyond = append(p.beyond, o)
		}
	}
}

// moveGroup moves a group as a whole and for good, as below feature level 9.
func (b *Broker) moveGroup(ctx context.Context, group string) error {
	noOffsets := []ops.GroupPartitions{{GroupID: group, Partitions: []ops.LogRef{{}}}}
	found, err := b.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: noOffsets, Locate: true}, api.Stale())
	if err != nil || found.Groups[0].Location == ops.LocationHere {
		return err
	}
	atSource := found.Groups[0].Location == ops.LocationSource
	copies := b.copiesWithSource()
	switch {
	case b.source == nil && atSource:
		return errNoSourceFile
	case len(copies) == 0 && atSource:
		return errors.New("this broker does not know the copied topics yet")
	case len(copies) == 0:
		return nil
	}
	if err := b.groupCopier.Take(ctx, groupcopy.Move, group, copies); atSource || mustWait(err) {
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
