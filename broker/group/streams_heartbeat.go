package group

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/broker/group/internal/topology"
)

type streamsResponse = kmsg.StreamsGroupHeartbeatResponse

// StreamsHeartbeat responds to a StreamsGroupHeartbeat, once the state that the response reports is stored. If the group's internal topics
// are missing, create is called.
func (c *Coordinator) StreamsHeartbeat(
	ctx context.Context, client Client, r *kmsg.StreamsGroupHeartbeatRequest, create TopicCreator,
) *kmsg.StreamsGroupHeartbeatResponse {
	result := c.streamsHeartbeat(ctx, client, r)
	response := result.streams
	if response == nil { // the request has failed, or the member has left
		response = kmsg.NewPtrStreamsGroupHeartbeatResponse()
		response.Status = []topology.Problem{}
	}
	response.ErrorCode = result.response.ErrorCode
	response.ErrorMessage = result.response.ErrorMessage
	response.MemberID = text(result.response.MemberID)
	response.MemberEpoch = result.response.MemberEpoch
	c.createMissingTopics(ctx, r.Group, response, create)
	return response
}

// streamsHeartbeat validates a StreamsGroupHeartbeat, and passes the request to the group. A join may wait for the member's first target.
func (c *Coordinator) streamsHeartbeat(ctx context.Context, client Client, r *kmsg.StreamsGroupHeartbeatRequest) heartbeatResult {
	b, rejection := c.newStreamsHeartbeatRequest(ctx, client, r)
	if rejection != nil {
		return heartbeatResult{response: rejection}
	}
	result := c.callHeartbeat(ctx, b)
	if result.computed != nil {
		return c.firstAssignment(ctx, b, result, c.callHeartbeat)
	}
	return result
}

// streamsHeartbeat handles a StreamsGroupHeartbeat. For the first member, the limits on memory and size are checked, and an empty classic
// group is converted to a streams group.
func (g *group) streamsHeartbeat(b *heartbeatRequest, reply chan<- heartbeatResult) {
	var rejection *consumerResponse
	switch {
	// The group already has its topology.
	case g.isStreams() && g.consumer.streams.topology != nil:
	case b.MemberEpoch == joinEpoch && g.term.bytes+topologyBytesFactor*len(b.streams.topology.Encoded()) > maxTermBytes:
		rejection = g.noMemory(b.client)
	case b.MemberEpoch == joinEpoch: // admit the first member before the conversion, so that the group always has a member and a topology
		rejection = g.admit(new(b.profile(profile{})), &memberRow{}, 0, nil)
	}
	if rejection == nil && !g.isStreams() {
		rejection = g.toStreamsType(b)
	}
	if rejection != nil {
		reply <- heartbeatResult{response: rejection}
		return
	}
	g.consumer.memberHeartbeat(b, reply)
}

// check rejects a heartbeat that conflicts with the group's topology. m is nil for a new member.
func (s *streamsGroup) check(m *consumerMember, b *heartbeatRequest) *consumerResponse {
	if b.MemberEpoch > joinEpoch {
		return s.checkListed(m, b.listed)
	}
	// A member with an older topology epoch is admitted, and gets a status that reports this. Kafka cannot update a topology yet, so
	// clients expect the error below.
	requested := b.streams.topology
	isUpdate := requested != nil && s.topology != nil && requested.Epoch >= s.topology.Epoch && !requested.Equal(s.topology)
	if isUpdate {
		return heartbeatError(kerr.InvalidRequest.Code, "the group has another topology, which cannot be updated; "+
			"to keep the offsets, stop the application, wait until its group is empty, and run it once with group.protocol=classic")
	}
	return nil
}

// updateState applies the group-wide parts of an accepted request: the topology and a shutdown request. The call comes before a new member
// is added, so an empty group means that the sender is the application's first member.
func (s *streamsGroup) updateState(r *streamsRequest) {
	before := s.streamsState
	if s.topology == nil {
		s.setTopology(r.topology)
	}
	// shutdownBy is the member that requested the shutdown. A join after all members have left is a restart, which ends the request.
	// hasStopped also accepts static members that have left, although they are still in s.members.
	if s.shutdownBy != "" && r.MemberEpoch == joinEpoch && s.hasStopped() {
		s.shutdownBy = ""
	}
	if len(s.members) == 0 { // the application is starting
		s.layout = nil
		s.delayFirstTarget()
	}
	if r.ShutdownApplication && s.shutdownBy == "" {
		s.group.log().Warn("kafka: a member of a streams group has asked its application to shut down", "member", r.MemberID)
		s.shutdownBy = r.MemberID
	}
	if s.streamsState != before {
		s.saveState()
	}
}

// hasStopped reports whether all members have left. Static members stay in the group when they leave, and each restart renews their
// sessions, so a group of static members may never become empty.
func (s *streamsGroup) hasStopped() bool {
	for _, m := range s.members {
		if !m.Away {
			return false
		}
	}
	return true
}

// recordOffsets remembers the task offsets of a request: how much of each task's changelog the member has on disk (reached), and where each
// changelog ends. A null list is unchanged. The offsets are only hints for the assignor, so they are discarded when memory is low.
func (s *streamsGroup) recordOffsets(m *consumerMember, r *streamsRequest) {
	if r.TaskOffsets == nil && r.TaskEndOffsets == nil {
		return
	}
	reached := r.TaskOffsets
	ends := r.TaskEndOffsets
	if reached == nil {
		reached = m.offsets.reached
	}
	if ends == nil {
		ends = m.offsets.ends
	}
	offsets := newTaskOffsets(reached, ends)
	g := s.group
	if more := offsets.bytes - m.offsets.bytes; g.bytes+more > maxGroupBytes/2 || g.term.bytes+more > maxTermBytes/2 {
		offsets = taskOffsets{}
	}
	g.charge(offsets.bytes - m.offsets.bytes)
	m.offsets = offsets
}

// finishHeartbeat builds the streams-specific response from common, the response that a consumer would get. before is the member's row
// before the request.
func (s *streamsGroup) finishHeartbeat(m *consumerMember, before *memberRow, r *streamsRequest, common *consumerResponse) *streamsResponse {
	s.recordOffsets(m, r)
	// This runs for every heartbeat, so the tasks are compared only if the response carries them, as after every change. New tasks or a new
	// endpoint invalidate the table of endpoints for interactive queries.
	hasOtherTasks := common.Assignment != nil && !m.Assigned.Equal(before.Assigned)
	if before.Streams == nil || !m.Streams.sameEndpoint(before.Streams) || hasOtherTasks {
		s.endpointChanged(m, before.Streams)
	}
	requested := time.Duration(common.HeartbeatIntervalMillis) * time.Millisecond
	response := &streamsResponse{
		HeartbeatIntervalMillis:  int32(s.heartbeatInterval(requested).Milliseconds()),
		TaskOffsetIntervalMillis: int32(s.settings.taskOffsetInterval.Milliseconds()),
		AcceptableRecoveryLag:    s.settings.acceptableRecoveryLag,
		Status:                   s.statuses(m, r.Version),
	}
	if common.Assignment != nil {
		response.ActiveTasks = task.IDs(m.Assigned, task.Active)
		response.StandbyTasks = task.IDs(m.Assigned, task.Standby)
		response.WarmupTasks = []kmsg.TaskIDs{}
	}
	s.addEndpoints(response, m, r)
	return response
}

// heartbeatInterval returns the heartbeat interval for a member of a streams group. requested does not come from the client. It is the
// interval that a member of a consumer group would get, which is short (fastHeartbeatInterval) while the member waits for an assignment.
//
// A member that waits for the next target gets a status in each response, and Kafka Streams logs a warning for each such response.
// Heartbeats before the next target would only fill the client's log. The short interval is therefore extended until just after the next
// target is due, but not beyond the group's usual interval. The next target is due after the initial rebalance delay (s.delayed), or after
// the assignment interval (notBefore).
func (s *streamsGroup) heartbeatInterval(requested time.Duration) time.Duration {
	usual := s.group.timing.HeartbeatInterval
	var nextTarget time.Time
	switch {
	case s.layout != nil && s.layout.Has(topology.MissingSourceTopics):
		// Kafka Streams waits two heartbeat intervals for its source topics, and then fails. A short interval would make it fail too soon.
		return usual
	case s.delayed:
		nextTarget = s.delayEnd()
	case s.targeting.epoch < s.epoch && !s.targeting.running:
		nextTarget = s.targeting.notBefore
	default:
		return requested
	}
	return min(max(nextTarget.Sub(s.group.term.now())+fastHeartbeatInterval, requested), usual)
}

// statuses returns the statuses for a member's response, such as why the member has no tasks, or that the application should shut down. The
// list is never nil, which would mean "unchanged".
func (s *streamsGroup) statuses(m *consumerMember, version int16) []topology.Problem {
	all := []topology.Problem{}
	add := func(code topology.Status, format string, args ...any) {
		all = append(all, topology.Problem{StatusCode: code, StatusDetail: validText(fmt.Sprintf(format, args...))})
	}
	if epoch := m.Streams.TopologyEpoch; epoch < s.topology.Epoch {
		add(topology.StaleTopology, "The member has the topology epoch %d, and the group has %d.", epoch, s.topology.Epoch)
	}
	switch {
	case s.delayed:
		add(topology.AssignmentDelayed, "The group waits for more members (streams.initial.rebalance.delay.ms).")
	case s.layout != nil && s.layout.withheld:
		add(topology.AssignmentDelayed, "The group's topics are being migrated, and the group has not moved here yet.")
	case s.targeting.epoch < s.epoch:
		add(topology.AssignmentDelayed, "The next assignment is not computed yet (streams.assignment.interval.ms).")
	}
	if s.layout != nil && s.layout.Problem != nil {
		all = append(all, *s.layout.Problem)
	}
	if s.shutdownBy != "" {
		add(topology.ShutdownApplication, "The member %s has asked the whole application to shut down.", s.shutdownBy)
	}
	var missing []string
	for _, key := range s.settings.tags {
		if _, ok := m.Streams.tag(key); !ok {
			missing = append(missing, key)
		}
	}
	if len(missing) > 0 && version >= 1 { // clients of version 0 fail on a code that they do not know
		add(topology.MissingClientTags,
			"The member is missing client tags that are used to place standby tasks: %s. Set client.tag.KEY for each.",
			strings.Join(missing, ", "))
	}
	return all
}

// delayFirstTarget starts the initial rebalance delay. All instances of a starting application can then join before tasks are assigned, so
// that the tasks need not move again.
func (s *streamsGroup) delayFirstTarget() {
	s.delayed = s.settings.initialDelay > 0
	if s.delayed {
		s.delayedSince = s.group.term.now()
		s.group.scheduleCheck(s.delayEnd())
	}
}

// delayEnd returns the end of the initial rebalance delay. The result follows the current group config, which may have been read or changed
// since the delay began.
func (s *streamsGroup) delayEnd() time.Time { return s.delayedSince.Add(s.settings.initialDelay) }

// endDelay schedules the first target once the initial rebalance delay has passed.
func (s *streamsGroup) endDelay(now time.Time) {
	if s.delayed && due(s.delayEnd(), now) {
		s.delayed = false
		s.targeting.notBefore = now
		s.targeting.wanted = true
	}
}
