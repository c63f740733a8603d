package group

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// The member epochs with a special meaning in a request.
const joinEpoch, leaveEpoch, staticLeaveEpoch = 0, -1, -2

// fastHeartbeatInterval is the heartbeat interval of a member that waits for a target assignment or for partitions.
const fastHeartbeatInterval = 200 * time.Millisecond

type consumerResponse = kmsg.ConsumerGroupHeartbeatResponse

// heartbeatResult holds either a response, or the topics that must be looked up before the group can change its type.
type heartbeatResult struct {
	response *consumerResponse
	needs    []string
	// streams holds the additional response fields for a member that stays in a streams group.
	streams *streamsResponse
	// computed is set if the member has joined and must wait for its first target. The channel is closed when the computation ends.
	computed <-chan struct{}
}

// ConsumerHeartbeat responds to a ConsumerGroupHeartbeat, once the state that the response reports is stored.
func (c *Coordinator) ConsumerHeartbeat(
	ctx context.Context, client Client, who Viewer, r *kmsg.ConsumerGroupHeartbeatRequest,
) *kmsg.ConsumerGroupHeartbeatResponse {
	b, rejection := newHeartbeatRequest(ctx, client, who, r)
	if rejection != nil {
		return rejection
	}
	// Converting a classic group needs the ids of the topics that the members hold. The group then returns their names in result.needs
	// instead of a response, and the heartbeat is repeated after the lookup.
	for range 3 {
		result := c.callHeartbeat(ctx, b)
		if result.computed != nil {
			// The member has just joined, and waits for its first target.
			return c.firstAssignment(ctx, b, result, c.callHeartbeat).response
		}
		if result.response != nil {
			return result.response
		}
		if err := c.lookUp(ctx, result.needs, b.known); err != nil {
			c.config.Logger.Warn("kafka: cannot look up the topics of a consumer group", "group", r.Group, "error", err)
			break
		}
	}
	return heartbeatError(kerr.CoordinatorLoadInProgress.Code, "")
}

// callHeartbeat passes a consumer or streams heartbeat to its group, and waits for the result. A join creates the group if necessary.
func (c *Coordinator) callHeartbeat(ctx context.Context, b *heartbeatRequest) heartbeatResult {
	return callGroup(ctx, c, b.Group, intent(b.MemberEpoch == joinEpoch), heartbeatFailure, func(g *group, reply chan heartbeatResult) {
		if b.streams != nil {
			g.streamsHeartbeat(b, reply)
		} else {
			g.consumerHeartbeat(b, reply)
		}
	})
}

// firstAssignment waits for the target of a member that has just joined, and then sends the next heartbeat on the member's behalf.
// Otherwise the only member of a new group would first get an empty assignment, which clients report to the application. joined is the
// result of the join, which is returned if the next heartbeat yields no response. joined.computed is closed when the target computation
// ends.
func (c *Coordinator) firstAssignment(
	ctx context.Context, b *heartbeatRequest, joined heartbeatResult, send func(context.Context, *heartbeatRequest) heartbeatResult,
) heartbeatResult {
	timer := c.config.Clock.NewTimer(2 * maxShareJoinWait) // if the group is dropped meanwhile, no computation starts
	defer timer.Stop()
	select {
	case <-joined.computed:
	case <-timer.Chan():
	case <-ctx.Done():
		return joined
	}
	next := *b
	next.MemberEpoch = joined.response.MemberEpoch
	// The group ignores this heartbeat if the member has sent another request since the join.
	next.continues = b
	if result := send(ctx, &next); result.response != nil {
		return result
	}
	return joined
}

func heartbeatFailure(code int16) heartbeatResult {
	return heartbeatResult{response: heartbeatError(code, "")}
}

func heartbeatError(code int16, format string, args ...any) *consumerResponse {
	response := &consumerResponse{ErrorCode: code}
	if format != "" {
		response.ErrorMessage = new(validText(fmt.Sprintf(format, args...)))
	}
	return response
}

// consumerHeartbeat handles a ConsumerGroupHeartbeat. A classic group is first converted to the consumer type. If the conversion does not
// happen, the result holds an error, or the topics to look up first.
func (g *group) consumerHeartbeat(b *heartbeatRequest, reply chan<- heartbeatResult) {
	if g.isShare() || g.isStreams() {
		const message = "the group is a %s group; use another group.id"
		reply <- heartbeatResult{response: heartbeatError(kerr.GroupIDNotFound.Code, message, g.consumer.kind())}
		return
	}
	if g.consumer == nil {
		result := g.toConsumerType(b)
		if g.consumer == nil {
			reply <- result
			return
		}
	}
	g.consumer.memberHeartbeat(b, reply)
}

// memberHeartbeat validates a heartbeat against the group's state, and then handles the request as a leave, a join or a regular heartbeat,
// for a consumer group, share group or streams group.
func (c *consumerGroup) memberHeartbeat(b *heartbeatRequest, reply chan<- heartbeatResult) {
	m, rejection := c.find(b)
	if rejection == nil && c.streams != nil {
		rejection = c.streams.check(m, b)
	}
	// Too many changes wait to be stored, so the client must retry later.
	if rejection == nil && c.group.writes.bytes > maxQueuedBytes {
		rejection = heartbeatError(kerr.CoordinatorLoadInProgress.Code, "")
	}
	switch {
	case rejection != nil:
		reply <- heartbeatResult{response: rejection}
	case b.continues != nil && b.continues != m.waitingJoin:
		// The coordinator sent this heartbeat on the member's behalf, to follow up a join (b.continues). The member has since abandoned the
		// join and sent another request, so the member may own partitions that the join does not list.
		reply <- heartbeatResult{}
	case b.MemberEpoch < 0:
		if c.streams != nil { // a failing member requests the application's shutdown as it leaves
			c.streams.updateState(b.streams)
		}
		left := &consumerResponse{MemberID: new(m.ID), MemberEpoch: b.MemberEpoch}
		c.leave(m, b.MemberEpoch, respondWhenStored(heartbeatResult{response: left}, reply))
	default:
		c.handleHeartbeat(m, b, reply)
	}
}

// respondWhenStored returns a callback that sends result once the change is stored, or an error if the write failed.
func respondWhenStored(result heartbeatResult, reply chan<- heartbeatResult) func(code int16) {
	return func(code int16) {
		if code != 0 {
			result = heartbeatFailure(code)
		}
		reply <- result
	}
}

// find returns the member that sent a request, or the static member that the sender replaces. The member is nil for a new member. A sender
// that is unknown or fenced gets an error response instead.
func (c *consumerGroup) find(b *heartbeatRequest) (*consumerMember, *consumerResponse) {
	static := c.static[text(b.InstanceID)]
	m := c.members[b.MemberID]
	switch joins := b.MemberEpoch == joinEpoch; {
	// No other member holds the sender's instance id, so the sender is a new member or a member that rejoins.
	case joins && (static == nil || static == m):
		return m, nil
	case joins && m == nil && (static.Away || static.Classic != nil): // a classic static member sends no LeaveGroup when it stops
		return static, nil
	// The holder of the instance id was stored before a restore and has not been heard from since, so the holder may be outdated.
	case joins && m == nil && c.predatesRestore(static):
		return static, nil
	case joins:
		return nil, heartbeatError(kerr.UnreleasedInstanceID.Code,
			"group.instance.id %q belongs to member %s, which has not left", static.Instance, static.ID)
	case static != nil && static != m && !c.predatesRestore(static):
		return nil, heartbeatError(kerr.FencedInstanceID.Code, "group.instance.id %q now belongs to member %s", static.Instance, static.ID)
	case m == nil || m.Classic != nil || (b.InstanceID != nil && static != m):
		return nil, heartbeatError(kerr.UnknownMemberID.Code, "%s is not a member of the group", b.MemberID)
	case b.MemberEpoch > 0 && !m.accepts(b):
		return nil, heartbeatError(kerr.FencedMemberEpoch.Code,
			"the member's epoch is %d, not %d; it must give up its partitions and join again", m.reportedEpoch(), b.MemberEpoch)
	}
	return m, nil
}

// accepts reports whether a heartbeat has a valid member epoch. A member that has lost the last response still sends its previous epoch.
// The previous epoch is therefore valid too, provided that the heartbeat has a list of owned partitions, and lists only partitions that the
// member still holds.
func (m *consumerMember) accepts(b *heartbeatRequest) bool {
	// Usually only the current epoch is valid. No epoch is valid for a static member that has left. b.Topics is nil if the heartbeat does
	// not list the owned partitions (b.listed).
	if m.Away || b.MemberEpoch != m.PreviousEpoch || b.Topics == nil {
		return !m.Away && b.MemberEpoch == m.Epoch
	}
	return len(m.unheld(b.listed)) == 0 || b.MemberEpoch == m.Epoch
}

// reportedEpoch returns the member epoch that is reported to clients, which is -2 for a static member that has left temporarily.
func (r *memberRow) reportedEpoch() int32 {
	if r.Away {
		return staticLeaveEpoch
	}
	return r.Epoch
}

// leave removes a member. With staticLeaveEpoch, the member instead stays in the group and keeps its assignment for its successor. The
// callback named then is called once the change is stored.
func (c *consumerGroup) leave(m *consumerMember, epoch int32, then func(code int16)) {
	c.group.log().Info("kafka: a member left its "+c.kind()+" group", "member", m.ID, "keeps_partitions", epoch == staticLeaveEpoch)
	if epoch == leaveEpoch {
		c.remove(m, then)
		return
	}
	m.Away = true
	// Free the partitions that the member was revoking. The successor has one session timeout in which to join.
	c.release(m)
	c.renewSession(m)
	c.save(m, "")
	m.whenStored(then)
}

// handleHeartbeat applies a join or a regular heartbeat. handleHeartbeat updates the member's profile, renews the session, reconciles the
// assignment, and responds once the member's row is stored. m is nil for a new member.
func (c *consumerGroup) handleHeartbeat(m *consumerMember, b *heartbeatRequest, reply chan<- heartbeatResult) {
	// present is the member's row before this request.
	var present memberRow
	if m != nil {
		present = m.memberRow
	}
	wanted := b.profile(present.profile)
	changed := m == nil || m.Away || !wanted.equal(&m.profile)
	if changed {
		if rejection := c.group.admit(&wanted, &present, len(c.members), b.pattern); rejection != nil {
			reply <- heartbeatResult{response: rejection}
			return
		}
	}
	if c.streams != nil {
		c.streams.updateState(b.streams)
	}
	if changed {
		m = c.update(m, wanted, b.pattern)
		if b.MemberEpoch == joinEpoch {
			// A restarted member keeps its earlier assignment, except for the topics that it no longer subscribes to.
			c.dropUnsubscribed(m, &present.profile)
		}
	}
	c.renewSession(m)
	if c.reconcile(m, b.ownership()) || changed {
		if m.Epoch != present.Epoch && b.MemberEpoch != joinEpoch {
			// The member sends this epoch again if the response is lost.
			m.PreviousEpoch = b.MemberEpoch
		}
		c.save(m, present.ID)
		m.assignmentSent = m.assignmentSent && m.Assigned.Equal(present.Assigned)
	}
	if c.streams != nil && b.full() {
		// The request lists the member's tasks. The response must include the assignment, unless the listed tasks equal the assignment and
		// this heartbeat did not change the assignment.
		joins := b.streams.MemberEpoch == joinEpoch
		m.assignmentSent = !joins && b.listed.Equal(m.Assigned) && m.Assigned.Equal(present.Assigned)
	} else {
		// An old epoch, or a request with all fields, indicates a lost response, so the assignment is sent again.
		m.assignmentSent = m.assignmentSent && b.MemberEpoch == present.Epoch && !b.full()
	}
	result := heartbeatResult{response: c.response(m)}
	if c.streams != nil {
		result.streams = c.streams.finishHeartbeat(m, &present, b.streams, result.response)
	}
	awaitsFirstTarget := b.MemberEpoch == joinEpoch && !m.hasTarget
	if awaitsFirstTarget {
		// The caller waits for the target computation, and then sends another heartbeat on the member's behalf.
		result.computed = c.nextTarget()
	}
	m.waitingJoin = nil
	if result.computed != nil {
		m.waitingJoin = b
	}
	m.whenStored(respondWhenStored(result, reply))
}

// admit checks a member's new profile against the limits on size, member count and memory, and returns the error response, or nil. present
// is the member's current row, or the zero value for a new member. members is the current member count, and compiled is the profile's
// regular expression, if any.
func (g *group) admit(wanted *profile, present *memberRow, members int, compiled *pattern) *consumerResponse {
	size := wanted.size()
	limit := g.term.maxProfileBytes()
	more := size - present.profile.size()
	if compiled != nil && (g.consumer == nil || g.consumer.patterns[wanted.Regex] == nil) {
		more += compiled.Bytes()
	}
	most := g.term.config.Consumer.MaxMembers
	kind := ops.ConsumerGroupType
	remedy := "subscribe by a regular expression"
	switch {
	case wanted.Streams != nil:
		most = g.term.config.Streams.MaxMembers
		kind = ops.StreamsGroupType
		remedy = "use fewer client tags"
	case g.isShare():
		most = g.term.config.Share.MaxMembers
		kind = ops.ShareGroupType
		remedy = "subscribe to fewer topics"
	}
	switch {
	case size > limit:
		return heartbeatError(kerr.InvalidRequest.Code,
			"the member's names and subscription take %d bytes, more than %d; %s", size, limit, remedy)
	case present.ID == "" && members >= most:
		return heartbeatError(kerr.GroupMaxSizeReached.Code, "the group has %d members (group.%s.max.size)", most, kind)
	case more > 0 && g.bytes+more > maxGroupBytes:
		return heartbeatError(kerr.GroupMaxSizeReached.Code,
			"the subscriptions of the group's members would exceed %d bytes", maxGroupBytes)
	// Small members are admitted even beyond the memory limit of all groups together.
	case more > smallMemberBytes && g.term.bytes+more > maxTermBytes:
		return g.noMemory(wanted.Client)
	}
	return nil
}

// noMemory logs that the coordinator has reached its memory limit, and returns an error that makes the client retry later.
func (g *group) noMemory(client Client) *consumerResponse {
	g.log().Warn("kafka: a member must retry joining: consumer groups on this broker have reached their memory limit",
		"client", client.ID, "limit", maxTermBytes)
	return heartbeatError(kerr.CoordinatorLoadInProgress.Code, "")
}

// update sets a member's profile, or adds a new member if m is nil. A changed subscription starts a new group epoch. A changed viewer only
// recomputes the target, because other topics may now match. A new member gets the group's new epoch immediately, so that no epoch is
// issued twice under the same member id.
func (c *consumerGroup) update(m *consumerMember, wanted profile, compiled *pattern) *consumerMember {
	if m == nil {
		m = c.add(memberRow{profile: wanted, Epoch: c.epoch + 1}, compiled)
		c.bumpEpoch()
		c.group.log().Info("kafka: a member joined a "+c.kind()+" group", "member", m.ID, "client", m.Client.ID, "epoch", c.epoch)
		return m
	}
	was := m.profile
	c.setProfile(m, wanted, compiled)
	m.Silent = 0 // the caller stores this in the same change as the successor's id
	m.Away = false
	if len(m.Revoking) == 0 {
		m.revokeDeadline = time.Time{} // a classic predecessor may have been told to rejoin
	}
	if !wanted.sameSubscription(&was) {
		m.target = nil
		m.hasTarget = false
		m.converged = false
		c.bumpEpoch()
	} else if wanted.Viewer != was.Viewer {
		c.retarget()
	}
	return m
}

// response builds a member's heartbeat response, which includes the assignment unless the assignment has already been sent.
func (c *consumerGroup) response(m *consumerMember) *consumerResponse {
	interval := c.group.timing.HeartbeatInterval
	// A member that waits for partitions or for a new target sends heartbeats more often.
	if (!m.converged && len(m.Revoking) == 0) || c.targeting.epoch < c.epoch {
		interval = min(interval, fastHeartbeatInterval)
	}
	response := &consumerResponse{MemberID: new(m.ID), MemberEpoch: m.Epoch, HeartbeatIntervalMillis: int32(interval.Milliseconds())}
	if !m.assignmentSent {
		m.assignmentSent = true
		response.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for t, partitions := range m.Assigned.Topics() {
			response.Assignment.Topics = append(response.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: partitions.Numbers()})
		}
	}
	return response
}

// sortedNames returns a sorted copy of names without duplicates.
func sortedNames(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
