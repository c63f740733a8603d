package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
)

// Members of the classic protocol in a group of the consumer type. JoinGroup is their heartbeat with all fields, and
// waits for nobody; SyncGroup fetches its assignment; Heartbeat says when to join again. Their generation is their epoch.

// subscription is what a member of protocol type "consumer" says when it joins.
type subscription struct {
	kmsg.ConsumerMemberMetadata
	protocols []string
}

// lastVersion of subscriptions and assignments that is known here. Later ones only add fields.
const lastVersion = 3

// readSubscription runs under the lock of all groups, so it reads no more than a row could hold.
func (c *Coordinator) readSubscription(protocols []protocol) (s subscription, ok bool) {
	for _, p := range protocols {
		s.protocols = append(s.protocols, p.Name)
	}
	return s, len(protocols) > 0 && len(protocols[0].Metadata) <= c.maxStateBytes() &&
		s.ReadFrom(protocols[0].Metadata) == nil && s.Version >= 0
}

func (s *subscription) profile(id string, instance *string, client Client, session, rebalance time.Duration) profile {
	return profile{
		ID:        id,
		Instance:  text(instance),
		Rack:      text(s.Rack),
		Client:    client,
		Rebalance: rebalance,
		Topics:    sortedNames(s.Topics),
		Classic:   &classicProfile{session, s.protocols, min(s.Version, lastVersion)},
	}
}

// report goes by names, as the member does.
func (s *subscription) report() report {
	type named struct {
		topic  string
		number int32
	}
	owned := map[named]bool{}
	for _, t := range s.OwnedPartitions {
		for _, number := range t.Partitions {
			owned[named{t.Topic, number}] = true
		}
	}
	return report{complete: true, uses: func(p partition.Partition) bool { return owned[named{p.Topic.Name, p.Number}] }}
}

func (c *consumerGroup) join(j *joining) {
	g := c.group
	_, isPending := g.pending[j.MemberID]
	s, ok := g.term.readSubscription(j.protocols)
	switch {
	case !ok || j.ProtocolType != consumerProtocol ||
		!slices.ContainsFunc(s.protocols, func(name string) bool { return g.supported[name] == c.classic }):
		j.refuse(kerr.InconsistentGroupProtocol.Code)
	case g.storing.bytes > maxQueuedBytes:
		j.refuse(kerr.CoordinatorLoadInProgress.Code)
	case j.MemberID == "" && j.InstanceID == nil && j.Version >= 4:
		g.promise(j)
	case j.MemberID == "":
		c.joinAs(c.static[text(j.InstanceID)], newID(j), j, &s)
	case isPending && j.InstanceID == nil && c.members[j.MemberID] == nil: // else a ConsumerGroupHeartbeat took the id
		delete(g.pending, j.MemberID)
		c.joinAs(nil, j.MemberID, j, &s)
	default:
		if m, code := c.classicMember(j.MemberID, j.InstanceID); code != 0 {
			j.refuse(code)
		} else {
			c.joinAs(m, m.ID, j, &s)
		}
	}
}

// joinAs takes the JoinGroup of a member, or of the successor of a static one; m is nil for a new member.
func (c *consumerGroup) joinAs(m *consumerMember, id string, j *joining, s *subscription) {
	var present memberRow
	if m != nil {
		present = m.memberRow
	}
	wanted := s.profile(id, j.InstanceID, j.client, millis(j.SessionTimeoutMillis), j.rebalanceTimeout())
	changed := m == nil || !wanted.equal(&m.profile)
	if changed {
		if refusal := c.group.admit(&wanted, &present, len(c.members), nil); refusal != nil {
			j.refuse(refusal.ErrorCode)
			return
		}
		m = c.update(m, wanted, nil)
		if id != present.ID { // a member that only rejoins may still use its partitions
			c.dropUnsubscribed(m, &present.profile)
		}
	}
	c.alive(m)
	if len(m.Revoking) == 0 {
		m.revokeBy = time.Time{} // it has come
	}
	if c.reconcile(m, s.report()) || changed {
		c.save(m, present.ID)
	}
	a := kmsg.NewPtrJoinGroupResponse()
	a.Generation, a.ProtocolType, a.Protocol, a.MemberID = m.Epoch, new(consumerProtocol), new(s.protocols[0]), m.ID
	m.whenStored(func(code int16) {
		if code != 0 {
			a = refusedJoin(j.MemberID, code)
		}
		j.answer <- a
	})
}

// classicMember is check for a group of the consumer type.
func (c *consumerGroup) classicMember(id string, instance *string) (*consumerMember, int16) {
	m, static := c.members[id], c.static[text(instance)]
	switch {
	case static != nil && static != m && !c.predatesRestore(static):
		return nil, kerr.FencedInstanceID.Code
	case m == nil || m.Classic == nil || text(instance) != "" && static != m:
		return nil, kerr.UnknownMemberID.Code
	}
	return m, 0
}

func (c *consumerGroup) sync(r *kmsg.SyncGroupRequest, answer chan *kmsg.SyncGroupResponse) {
	m, code := c.classicMember(r.MemberID, r.InstanceID)
	switch {
	case code != 0:
	case r.Generation != m.Epoch:
		code = kerr.IllegalGeneration.Code
	case r.ProtocolType != nil && *r.ProtocolType != consumerProtocol,
		r.Protocol != nil && !slices.Contains(m.Classic.Protocols, *r.Protocol):
		code = kerr.InconsistentGroupProtocol.Code
	}
	if code != 0 {
		answer <- refusedSync(code)
		return
	}
	c.alive(m)
	a := &kmsg.SyncGroupResponse{ProtocolType: r.ProtocolType, Protocol: r.Protocol, MemberAssignment: m.classicAssignment()}
	m.whenStored(func(code int16) {
		if code != 0 {
			a = refusedSync(code)
		}
		answer <- a
	})
}

func (r *memberRow) classicAssignment() []byte {
	a := kmsg.ConsumerMemberAssignment{Version: r.Classic.Version}
	for t, partitions := range r.Assigned.Topics() {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: partitions.Numbers()})
	}
	return a.AppendTo(nil)
}

func (c *consumerGroup) heartbeat(r *kmsg.HeartbeatRequest) int16 {
	m, code := c.classicMember(r.MemberID, r.InstanceID)
	if code != 0 {
		return code
	}
	if r.Generation != m.Epoch {
		return kerr.IllegalGeneration.Code
	}
	c.alive(m)
	if !c.mustRejoin(m) {
		m.revokeBy = time.Time{}
		return 0
	}
	c.awaitRelease(m)
	return kerr.RebalanceInProgress.Code
}

// leaves takes out a member of either protocol, as administrators may.
func (c *consumerGroup) leaves(l kmsg.LeaveGroupRequestMember) int16 {
	m := c.members[l.MemberID]
	if l.InstanceID != nil {
		if m = c.static[*l.InstanceID]; m != nil && l.MemberID != "" && l.MemberID != m.ID {
			return kerr.FencedInstanceID.Code
		}
	}
	if m == nil {
		return kerr.UnknownMemberID.Code
	}
	c.leave(m, leaveEpoch, nil)
	return 0
}
