package mix

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/test/framework/must"
)

// protocol is a group protocol whose members commit offsets.
type protocol string

const (
	classicProtocol  protocol = "classic"
	consumerProtocol protocol = "consumer"
	streamsProtocol  protocol = "streams"
)

// rebalanceTimeout is below the session timeout, so that either can remove a member.
const rebalanceTimeout = 1500 * time.Millisecond

// The member epochs with which a member of the consumer or streams protocol leaves.
const (
	leaveEpoch       = -1
	staticLeaveEpoch = -2 // its instance will return
)

// rawMember is a group member that sends single requests, and subscribes to one topic. It is for one goroutine.
type rawMember struct {
	membership
	protocol protocol
	topic    *topic
	route    *route
	owned    []int32
	// isPreferred makes the leader of a classic group assign all partitions to this member.
	isPreferred bool
	// isSynced is true while a classic member need not rejoin.
	isSynced bool
}

func (a *actor) newRawMember(group string, p protocol, t *topic, instance *string) *rawMember {
	m := &rawMember{group: group, instance: instance, protocol: p, topic: t, route: &route{actor: a, group: group}}
	m.reset()
	return m
}

// reset makes the member a new one.
func (m *rawMember) reset() {
	m.member = ""
	if m.protocol != classicProtocol {
		m.member = fmt.Sprint("member-", m.route.actor.random.Uint64())
	}
	m.epoch = 0
	m.owned = nil
	m.isSynced = false
}

// step is request, and reports whether the group has removed the member.
func (m *rawMember) step(ctx context.Context) (isRemoved bool) { return isRemoval(m.request(ctx)) }

func isRemoval(err error) bool {
	return isAnyOf(err, kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.FencedInstanceID)
}

// request sends a heartbeat, or takes a classic member through a rebalance.
func (m *rawMember) request(ctx context.Context) error {
	err := attempt(ctx, func(ctx context.Context) {
		switch {
		case m.protocol != classicProtocol:
			m.heartbeat(ctx, m.epoch)
		case m.isSynced:
			request := &kmsg.HeartbeatRequest{Group: m.group, MemberID: m.member, InstanceID: m.instance, Generation: m.epoch}
			must.Do(kerr.ErrorForCode(must.Get(request.RequestWith(ctx, m.route)).ErrorCode))
		default:
			m.rejoin(ctx)
		}
	})
	m.route.note(err)
	if isAnyOf(err, kerr.RebalanceInProgress, kerr.IllegalGeneration) {
		m.isSynced = false
	}
	return err
}

// awaitPartitions keeps the member in the group until it owns at least so many partitions.
func (m *rawMember) awaitPartitions(ctx context.Context, count int) {
	for began := time.Now(); ; must.Sleep(ctx, groups.Timing.HeartbeatInterval/2) {
		if m.step(ctx) {
			m.reset()
		}
		if len(m.owned) >= count {
			return
		}
		must.Hold(time.Since(began) < patience, "a member of the %s protocol gets no partitions in group %s", m.protocol, m.group)
	}
}

// leave is sent once. With instanceReturns, a static member keeps its partitions for the next member of its instance.
func (m *rawMember) leave(ctx context.Context, instanceReturns bool) {
	m.owned = nil
	_ = attempt(ctx, func(ctx context.Context) { // or else the session times out
		switch {
		case m.protocol == classicProtocol && instanceReturns: // a static member of this protocol sends nothing
		case m.protocol == classicProtocol:
			leaving := kmsg.LeaveGroupRequestMember{MemberID: m.member, InstanceID: m.instance}
			must.Get((&kmsg.LeaveGroupRequest{Group: m.group, Members: []kmsg.LeaveGroupRequestMember{leaving}}).RequestWith(ctx, m.route))
		case instanceReturns:
			m.heartbeat(ctx, staticLeaveEpoch)
		default:
			m.heartbeat(ctx, leaveEpoch)
		}
	})
}

// heartbeat reports the partitions of the last response as owned, so the member revokes a partition immediately.
func (m *rawMember) heartbeat(ctx context.Context, epoch int32) {
	if m.protocol == streamsProtocol {
		m.streamsHeartbeat(ctx, epoch)
		return
	}
	request := &kmsg.ConsumerGroupHeartbeatRequest{
		Group: m.group, MemberID: m.member, InstanceID: m.instance, MemberEpoch: epoch, SubscribedTopicNames: []string{m.topic.Name},
		RebalanceTimeoutMillis: int32(rebalanceTimeout.Milliseconds()), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(m.owned) > 0 {
		request.Topics = append(request.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.topic.id, Partitions: m.owned})
	}
	response := must.Get(request.RequestWith(ctx, m.route))
	must.Do(kerr.ErrorForCode(response.ErrorCode))
	m.epoch = response.MemberEpoch
	if response.Assignment != nil {
		m.owned = nil
		for _, t := range response.Assignment.Topics {
			m.owned = append(m.owned, t.Partitions...)
		}
	}
}

func (m *rawMember) streamsHeartbeat(ctx context.Context, epoch int32) {
	request := &kmsg.StreamsGroupHeartbeatRequest{
		Group: m.group, MemberID: m.member, MemberEpoch: epoch, RebalanceTimeoutMillis: -1,
		ActiveTasks: taskIDs(m.owned), StandbyTasks: taskIDs(nil), WarmupTasks: taskIDs(nil),
	}
	if epoch == 0 {
		request.ProcessID = &m.member
		request.RebalanceTimeoutMillis = int32(rebalanceTimeout.Milliseconds())
		request.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{m.topic.Name}},
		}}
	}
	response := must.Get(request.RequestWith(ctx, m.route))
	must.Do(kerr.ErrorForCode(response.ErrorCode))
	m.epoch = response.MemberEpoch
	if response.ActiveTasks != nil {
		m.owned = taskNumbers(response.ActiveTasks)
	}
}

// rejoin takes a classic member through an eager rebalance.
func (m *rawMember) rejoin(ctx context.Context) {
	m.owned = nil
	metadata := kmsg.ConsumerMemberMetadata{Topics: []string{m.topic.Name}}
	if m.isPreferred {
		metadata.UserData = []byte("preferred")
	}
	join := &kmsg.JoinGroupRequest{
		Group: m.group, MemberID: m.member, InstanceID: m.instance, ProtocolType: "consumer",
		SessionTimeoutMillis:   int32(groups.Timing.SessionTimeout.Milliseconds()),
		RebalanceTimeoutMillis: int32(rebalanceTimeout.Milliseconds()),
		Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "all-to-one", Metadata: metadata.AppendTo(nil)}},
	}
	joined := must.Get(join.RequestWith(ctx, m.route))
	err := kerr.ErrorForCode(joined.ErrorCode)
	if err == nil || errors.Is(err, kerr.MemberIDRequired) {
		m.member = joined.MemberID
	}
	must.Do(err)
	m.epoch = joined.Generation
	sync := &kmsg.SyncGroupRequest{
		Group: m.group, MemberID: m.member, InstanceID: m.instance, Generation: m.epoch,
		ProtocolType: &join.ProtocolType, Protocol: &join.Protocols[0].Name, GroupAssignment: m.assign(joined.Members),
	}
	synced := must.Get(sync.RequestWith(ctx, m.route))
	must.Do(kerr.ErrorForCode(synced.ErrorCode))
	m.isSynced = true
	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(synced.MemberAssignment) == nil && len(assignment.Topics) > 0 {
		m.owned = assignment.Topics[0].Partitions
	}
}

// assign gives all partitions to a preferred member, or else to the first. Only the leader gets a list of members.
func (m *rawMember) assign(members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	owner := max(0, slices.IndexFunc(members, func(member kmsg.JoinGroupResponseMember) bool {
		var metadata kmsg.ConsumerMemberMetadata
		return metadata.ReadFrom(member.ProtocolMetadata) == nil && len(metadata.UserData) > 0
	}))
	for i, member := range members {
		var assignment kmsg.ConsumerMemberAssignment
		if i == owner {
			assignment.Topics = []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.topic.Name, Partitions: m.topic.indexes()}}
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: assignment.AppendTo(nil)})
	}
	return all
}
