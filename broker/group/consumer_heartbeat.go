package group

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
)

// The member epochs that are commands.
const joinEpoch, leaveEpoch, awayEpoch = 0, -1, -2

// soon is when a member comes again that waits for a target or for partitions.
const soon = 200 * time.Millisecond

type beatResponse = kmsg.ConsumerGroupHeartbeatResponse

// beatResult is a response, or else the topics that must be looked up before the group can change its type.
type beatResult struct {
	response *beatResponse
	needs    []string
}

// ConsumerHeartbeat answers a ConsumerGroupHeartbeat, once what the answer tells is stored.
func (c *Coordinator) ConsumerHeartbeat(
	ctx context.Context, client Client, who Viewer, r *kmsg.ConsumerGroupHeartbeatRequest,
) *kmsg.ConsumerGroupHeartbeatResponse {
	if !c.ServesConsumerType() {
		return refusedBeat(kerr.UnsupportedVersion.Code, "group.protocol=consumer requires feature level 7; run cpnode cluster upgrade")
	}
	b, refusal := newBeat(ctx, client, who, r)
	if refusal != nil {
		return refusal
	}
	refused := func(code int16) beatResult { return beatResult{response: refusedBeat(code, "")} }
	for range 3 {
		result := ask(ctx, c, r.Group, intent(r.MemberEpoch == joinEpoch), refused, func(g *group, answer chan beatResult) {
			g.consumerHeartbeat(b, answer)
		})
		if result.response != nil {
			return result.response
		}
		if err := c.lookUp(ctx, result.needs, b.known); err != nil {
			c.config.Logger.Warn("kafka: cannot look up the topics of a consumer group", "group", r.Group, "error", err)
			break
		}
	}
	return refusedBeat(kerr.CoordinatorLoadInProgress.Code, "")
}

func refusedBeat(code int16, format string, args ...any) *beatResponse {
	response := &beatResponse{ErrorCode: code}
	if format != "" {
		response.ErrorMessage = new(validText(fmt.Sprintf(format, args...)))
	}
	return response
}

func (g *group) consumerHeartbeat(b *beat, answer chan<- beatResult) {
	if g.consumer == nil {
		result := g.toConsumerType(b)
		if g.consumer == nil {
			answer <- result
			return
		}
	}
	c := g.consumer
	m, refusal := c.find(b)
	if refusal == nil && g.storing.bytes > maxQueuedBytes {
		refusal = refusedBeat(kerr.CoordinatorLoadInProgress.Code, "")
	}
	switch {
	case refusal != nil:
		answer <- beatResult{response: refusal}
	case b.MemberEpoch < 0:
		c.leave(m, b.MemberEpoch, sender(&beatResponse{MemberID: new(m.ID), MemberEpoch: b.MemberEpoch}, answer))
	default:
		c.beat(m, b, answer)
	}
}

// sender returns what sends a response when the change that it tells of is stored.
func sender(response *beatResponse, answer chan<- beatResult) func(code int16) {
	return func(code int16) {
		if code != 0 {
			response = refusedBeat(code, "")
		}
		answer <- beatResult{response: response}
	}
}

// find returns the member that a request comes from, or whose place it takes; nil for a new one.
func (c *consumerGroup) find(b *beat) (*consumerMember, *beatResponse) {
	m, static := c.members[b.MemberID], c.static[text(b.InstanceID)]
	switch joins := b.MemberEpoch == joinEpoch; {
	case joins && (static == nil || static == m):
		return m, nil
	case joins && m == nil && (static.Away || static.Classic != nil): // a classic one does not leave when it stops
		return static, nil
	case joins && m == nil && c.predatesRestore(static):
		return static, nil
	case joins:
		return nil, refusedBeat(kerr.UnreleasedInstanceID.Code,
			"group.instance.id %q belongs to member %s, which has not left", static.Instance, static.ID)
	case static != nil && static != m && !c.predatesRestore(static):
		return nil, refusedBeat(kerr.FencedInstanceID.Code, "group.instance.id %q now belongs to member %s", static.Instance, static.ID)
	case m == nil || m.Classic != nil || b.InstanceID != nil && static != m:
		return nil, refusedBeat(kerr.UnknownMemberID.Code, "%s is not a member of the group", b.MemberID)
	case b.MemberEpoch > 0 && !m.accepts(b):
		return nil, refusedBeat(kerr.FencedMemberEpoch.Code,
			"the member's epoch is %d, not %d; it must give up its partitions and join again", m.shownEpoch(), b.MemberEpoch)
	}
	return m, nil
}

// accepts takes the previous epoch of a member that lists only partitions that it still has: its answer was lost.
func (m *consumerMember) accepts(b *beat) bool {
	if m.Away || b.MemberEpoch != m.PreviousEpoch || b.Topics == nil {
		return !m.Away && b.MemberEpoch == m.Epoch
	}
	_, _, others := partition.Diff(partition.Union(m.Assigned, m.Revoking), b.listed)
	return len(others) == 0 || b.MemberEpoch == m.Epoch
}

func (r *memberRow) shownEpoch() int32 {
	if r.Away {
		return awayEpoch
	}
	return r.Epoch
}

func (c *consumerGroup) leave(m *consumerMember, epoch int32, then func(code int16)) {
	c.group.log().Info("kafka: a member left its consumer group", "member", m.ID, "keeps_partitions", epoch == awayEpoch)
	if epoch == leaveEpoch {
		c.remove(m, then)
		return
	}
	m.Away = true
	c.release(m)
	c.alive(m)
	c.save(m, "")
	m.whenStored(then)
}

func (c *consumerGroup) beat(m *consumerMember, b *beat, answer chan<- beatResult) {
	var present memberRow
	if m != nil {
		present = m.memberRow
	}
	wanted := b.profile(present.profile)
	changed := m == nil || m.Away || !wanted.equal(&m.profile)
	if changed {
		if refusal := c.group.admit(&wanted, &present, len(c.members), b.pattern); refusal != nil {
			answer <- beatResult{response: refusal}
			return
		}
		m = c.update(m, wanted, b.pattern)
		if b.MemberEpoch == joinEpoch {
			c.dropUnsubscribed(m, &present.profile)
		}
	}
	c.alive(m)
	if c.reconcile(m, b.report()) || changed {
		if m.Epoch != present.Epoch && b.MemberEpoch != joinEpoch {
			m.PreviousEpoch = b.MemberEpoch
		}
		c.save(m, present.ID)
		m.informed = m.informed && m.Assigned.Equal(present.Assigned)
	}
	m.informed = m.informed && b.MemberEpoch == present.Epoch && !b.full()
	m.whenStored(sender(c.response(m), answer))
}

// admit returns nil if there is room for what a member asks for. present is zero for a new member.
func (g *group) admit(wanted *profile, present *memberRow, members int, compiled *pattern) *beatResponse {
	size, limit := wanted.size(), g.term.maxProfileBytes()
	more := size - present.profile.size()
	if compiled != nil && (g.consumer == nil || g.consumer.patterns[wanted.Regex] == nil) {
		more += compiled.Bytes()
	}
	switch most := g.term.config.Consumer.MaxMembers; {
	case size > limit:
		return refusedBeat(kerr.InvalidRequest.Code,
			"the member's names and subscription take %d bytes, more than %d; subscribe by a regular expression", size, limit)
	case present.ID == "" && members >= most:
		return refusedBeat(kerr.GroupMaxSizeReached.Code, "the group has %d members (group.consumer.max.size)", most)
	case more > 0 && g.bytes+more > maxGroupBytes:
		return refusedBeat(kerr.GroupMaxSizeReached.Code, "the subscriptions of the group's members would exceed %d bytes", maxGroupBytes)
	case more > smallMemberBytes && g.term.bytes+more > maxTermBytes:
		g.log().Warn("kafka: a member must retry joining: consumer groups on this broker have reached their memory limit",
			"client", wanted.Client.ID, "limit", maxTermBytes)
		return refusedBeat(kerr.CoordinatorLoadInProgress.Code, "")
	}
	return nil
}

// update gives a member, nil for a new one, its profile. A new one gets the group's new epoch at once, so that none
// is given twice under one id.
func (c *consumerGroup) update(m *consumerMember, wanted profile, compiled *pattern) *consumerMember {
	if m == nil {
		m = c.add(memberRow{profile: wanted, Epoch: c.epoch + 1}, compiled)
		c.raise()
		c.group.log().Info("kafka: a member joined a consumer group", "member", m.ID, "client", m.Client.ID, "epoch", c.epoch)
		return m
	}
	was := m.profile
	c.redefine(m, wanted, compiled)
	m.Silent = 0 // the caller stores that in one change with a successor's id
	m.Away = false
	if len(m.Revoking) == 0 {
		m.revokeBy = time.Time{} // a classic predecessor may have been told to join
	}
	if !wanted.sameSubscription(&was) {
		m.target, m.targeted, m.reached = nil, false, false
		c.raise()
	} else if wanted.Viewer != was.Viewer {
		c.retarget()
	}
	return m
}

func (c *consumerGroup) response(m *consumerMember) *beatResponse {
	interval := c.group.timing.HeartbeatInterval
	if !m.reached && len(m.Revoking) == 0 || c.targeting.epoch < c.epoch {
		interval = min(interval, soon)
	}
	response := &beatResponse{MemberID: new(m.ID), MemberEpoch: m.Epoch, HeartbeatIntervalMillis: int32(interval.Milliseconds())}
	if !m.informed {
		m.informed, response.Assignment = true, &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for t, partitions := range m.Assigned.Topics() {
			response.Assignment.Topics = append(response.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: t.ID, Partitions: partitions.Numbers()})
		}
	}
	return response
}

// sortedNames is a copy without repeated names.
func sortedNames(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
