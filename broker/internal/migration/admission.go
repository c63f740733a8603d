package migration

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// A group must not have members in both clusters, because both sides would process every record. So each request with which a group
// could begin to read a copy first tries to move the group here. The Admit methods return 0 if the request may go on to the
// coordinator, and otherwise an error code after which the client retries.

// groupCopyTimeout bounds how long a group's request waits for the source.
const groupCopyTimeout = 3 * time.Second

// arrival is a sign that a group is about to work in this cluster: a member that joins, or a commit from outside any generation.
type arrival struct {
	group    string
	protocol string       // the protocol type of a member
	topics   []string     // those that a member subscribes to; nil if they are not known
	commits  []ops.LogRef // the partitions of copies in a commit; nil for a member
}

// AdmitJoin checks a member of a classic group.
func (s *Service) AdmitJoin(ctx context.Context, r *kmsg.JoinGroupRequest) int16 {
	member := arrival{group: r.Group, protocol: r.ProtocolType}
	if len(r.Protocols) > 0 {
		member.topics = groupcopy.Subscription(r.ProtocolType, r.Protocols[0].Metadata)
	}
	return s.admitMember(ctx, member, r.MemberID == "")
}

// AdmitConsumerHeartbeat checks a heartbeat that joins a group of the consumer protocol, or changes a subscription.
func (s *Service) AdmitConsumerHeartbeat(ctx context.Context, r *kmsg.ConsumerGroupHeartbeatRequest) int16 {
	hasRegex := r.SubscribedTopicRegex != nil && *r.SubscribedTopicRegex != ""
	joins := r.MemberEpoch == 0
	subscribes := r.MemberEpoch > 0 && (len(r.SubscribedTopicNames) > 0 || hasRegex)
	if !joins && !subscribes {
		return 0
	}
	member := arrival{group: r.Group, protocol: groupcopy.ConsumerProtocol}
	if !hasRegex {
		member.topics = r.SubscribedTopicNames
	}
	return s.admitMember(ctx, member, joins)
}

// AdmitShareHeartbeat checks a heartbeat that joins a share group, or changes a subscription.
func (s *Service) AdmitShareHeartbeat(ctx context.Context, r *kmsg.ShareGroupHeartbeatRequest) int16 {
	if r.MemberEpoch < 0 || len(r.SubscribedTopicNames) == 0 {
		return 0
	}
	member := arrival{group: r.GroupID, protocol: ops.ShareGroupType, topics: r.SubscribedTopicNames}
	return s.admitMember(ctx, member, r.MemberEpoch == 0)
}

// AdmitStreamsHeartbeat checks a heartbeat that joins a streams group, whose topology names the given topics. It delays the
// response to a member that must wait, since Kafka Streams 4.4 retries at once, and each try is a request to the source.
func (s *Service) AdmitStreamsHeartbeat(ctx context.Context, r *kmsg.StreamsGroupHeartbeatRequest, topics []string) int16 {
	if r.MemberEpoch != 0 || len(topics) == 0 {
		return 0
	}
	code := s.admitMember(ctx, arrival{group: r.Group, protocol: groupcopy.StreamsProtocol, topics: topics}, true)
	if code == kerr.CoordinatorLoadInProgress.Code {
		_ = sleep.For(ctx, time.Second) // the response is the same if the broker closes
	}
	return code
}

// admitMember costs nothing on a broker that knows of no migration. One that may miss copies still checks new members.
func (s *Service) admitMember(ctx context.Context, member arrival, isNew bool) int16 {
	if s.hasMigrations() || (isNew && s.mayMissCopies()) {
		return s.admit(ctx, member)
	}
	return 0
}

// AdmitSync checks the assignment of a classic group. Its leader reads the metadata after it has joined, and may find a copy that
// has appeared since.
func (s *Service) AdmitSync(ctx context.Context, r *kmsg.SyncGroupRequest) int16 {
	if !s.hasMigrations() || (r.ProtocolType != nil && *r.ProtocolType != groupcopy.ConsumerProtocol) {
		return 0
	}
	a := arrival{group: r.Group, protocol: groupcopy.ConsumerProtocol}
	for _, member := range r.GroupAssignment {
		a.topics = append(a.topics, groupcopy.Assignment(member.MemberAssignment)...)
	}
	if len(a.topics) == 0 {
		return 0
	}
	code := s.admit(ctx, a)
	if code == kerr.CoordinatorLoadInProgress.Code { // clients do not expect that from SyncGroup; they join again, and wait there
		return kerr.RebalanceInProgress.Code
	}
	return code
}

// AdmitCommit checks a commit from outside any generation, which may be the first sign of its group. A member was checked when it
// joined.
func (s *Service) AdmitCommit(ctx context.Context, commit group.Commit) int16 {
	if commit.Generation >= 0 || (!s.hasMigrations() && !s.mayMissCopies()) {
		return 0
	}
	a := arrival{group: commit.Group, protocol: groupcopy.ConsumerProtocol}
	for _, o := range commit.Offsets {
		topic := s.topicByID(ctx, o.TopicID) // the handler has cached it
		if topic != nil && topic.Migration.HasSource() {
			a.commits = append(a.commits, ops.LogRef{TopicID: o.TopicID, Partition: o.Partition})
			a.topics = append(a.topics, topic.TopicName)
		}
	}
	if len(a.commits) == 0 {
		return 0
	}
	return s.admit(ctx, a)
}

// MayAssign implements group.Migrations. It holds back the members that were here before a copy of one of their topics appeared.
func (s *Service) MayAssign(ctx context.Context, groupID string, share bool, topics []string) bool {
	if !s.mayUseSource() {
		return true
	}
	a := arrival{group: groupID, protocol: groupcopy.ConsumerProtocol, topics: topics}
	if share {
		a.protocol = ops.ShareGroupType
	}
	return s.tryMove(ctx, a) == nil
}

// admit moves a group here, and returns an error code while it cannot.
func (s *Service) admit(ctx context.Context, a arrival) int16 {
	if !s.mayUseSource() || !group.ValidID(a.group) { // the coordinator rejects an invalid ID
		return 0
	}
	if !s.config.Brokers.InService() { // after COORDINATOR_LOAD_IN_PROGRESS, a client would not look for another broker
		return kerr.NotCoordinator.Code
	}
	a.topics = slices.Compact(slices.Sorted(slices.Values(a.topics)))
	key := fmt.Sprintf("%q %q %q %v", a.group, a.protocol, a.topics, a.commits)
	_, err, _ := s.groupMoves.Do(key, func() (any, error) { return nil, s.tryMove(ctx, a) })
	if err != nil {
		return kerr.CoordinatorLoadInProgress.Code
	}
	return 0
}

// tryMove makes one attempt to move a group, and logs why it has failed.
func (s *Service) tryMove(ctx context.Context, a arrival) error {
	ctx, cancel := context.WithTimeout(ctx, groupCopyTimeout)
	defer cancel()
	err := s.move(ctx, a)
	if err != nil {
		s.config.Logger.Warn("migration: a consumer group is waiting to move to this cluster", "group", a.group, "reason", err)
	}
	return err
}
