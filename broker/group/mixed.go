package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
)

// This file serves members that use the classic protocol in a consumer-type group. JoinGroup acts as a full heartbeat, and does not wait
// for other members. SyncGroup fetches the assignment, and Heartbeat tells the member when to rejoin. The member epoch serves as the
// member's generation.

// subscription is the JoinGroup metadata of a member of protocol type "consumer".
type subscription struct {
	kmsg.ConsumerMemberMetadata
	protocols []string
}

// lastVersion is the highest known version of subscriptions and assignments. Later versions only add fields.
const lastVersion = 3

// readSubscription decodes the subscription in a classic member's first protocol. The decoding runs under the lock that all groups share,
// so metadata that is larger than a row could hold is rejected.
func (c *Coordinator) readSubscription(protocols []protocol) (s subscription, ok bool) {
	for _, p := range protocols {
		s.protocols = append(s.protocols, p.Name)
	}
	return s, len(protocols) > 0 && len(protocols[0].Metadata) <= c.maxStateBytes() &&
		s.ReadFrom(protocols[0].Metadata) == nil && s.Version >= 0
}

// profile builds the profile of a classic member from the subscription and the fields of the JoinGroup.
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

// ownership returns the partitions that the member reports as owned. Classic members identify topics by name.
func (s *subscription) ownership() ownershipReport {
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
	return ownershipReport{complete: true, uses: func(p partition.Partition) bool { return owned[named{p.Topic.Name, p.Number}] }}
}

// join handles the JoinGroup of a classic member in a consumer-type group.
func (c *consumerGroup) join(j *joinRequest) {
	g := c.group
	_, isPending := g.pending[j.MemberID]
	s, ok := g.term.readSubscription(j.protocols)
	switch {
	// The member must be a consumer, and must offer a protocol that all classic members of the group support.
	case !ok || j.ProtocolType != consumerProtocol ||
		!slices.ContainsFunc(s.protocols, func(name string) bool { return g.supported[name] == c.classic }):
		j.reject(kerr.InconsistentGroupProtocol.Code)
	// Too many changes wait to be stored, so the client must retry later.
	case g.writes.bytes > maxQueuedBytes:
		j.reject(kerr.CoordinatorLoadInProgress.Code)
	case j.MemberID == "" && j.InstanceID == nil && j.Version >= 4:
		g.issueMemberID(j)
	case j.MemberID == "":
		c.joinAs(c.static[text(j.InstanceID)], newID(j), j, &s)
	case isPending && j.InstanceID == nil && c.members[j.MemberID] == nil: // a ConsumerGroupHeartbeat may have taken the id
		delete(g.pending, j.MemberID)
		c.joinAs(nil, j.MemberID, j, &s)
	default:
		if m, code := c.classicMember(j.MemberID, j.InstanceID); code != 0 {
			j.reject(code)
		} else {
			c.joinAs(m, m.ID, j, &s)
		}
	}
}

// joinAs adds or updates a classic member under id, reconciles the assignment, and responds once the member's row is stored. m is the
// member that rejoins, the static member that is replaced, or nil for a new member.
func (c *consumerGroup) joinAs(m *consumerMember, id string, j *joinRequest, s *subscription) {
	var present memberRow
	if m != nil {
		present = m.memberRow
	}
	wanted := s.profile(id, j.InstanceID, j.client, millis(j.SessionTimeoutMillis), j.rebalanceTimeout())
	changed := m == nil || !wanted.equal(&m.profile)
	if changed {
		if rejection := c.group.admit(&wanted, &present, len(c.members), nil); rejection != nil {
			j.reject(rejection.ErrorCode)
			return
		}
		m = c.update(m, wanted, nil)
		if id != present.ID { // a member that merely rejoins may still be using its partitions
			c.dropUnsubscribed(m, &present.profile)
		}
	}
	c.renewSession(m)
	if len(m.Revoking) == 0 {
		m.revokeDeadline = time.Time{} // the member has rejoined in time
	}
	if c.reconcile(m, s.ownership()) || changed {
		c.save(m, present.ID)
	}
	a := kmsg.NewPtrJoinGroupResponse()
	a.Generation = m.Epoch
	a.ProtocolType = new(consumerProtocol)
	a.Protocol = new(s.protocols[0])
	a.MemberID = m.ID
	m.whenStored(func(code int16) {
		if code != 0 {
			a = joinError(j.MemberID, code)
		}
		j.reply <- a
	})
}

// classicMember returns the classic member that sent a request, or an error code. group.check does the same in a classic group.
func (c *consumerGroup) classicMember(id string, instance *string) (*consumerMember, int16) {
	static := c.static[text(instance)]
	m := c.members[id]
	switch {
	// Another member holds the instance id. A holder from before a restore may be outdated, and so does not fence the sender.
	case static != nil && static != m && !c.predatesRestore(static):
		return nil, kerr.FencedInstanceID.Code
	case m == nil || m.Classic == nil || (text(instance) != "" && static != m):
		return nil, kerr.UnknownMemberID.Code
	}
	return m, 0
}

// sync handles the SyncGroup of a classic member in a consumer-type group. The response has the member's current assignment, and is sent
// once the member's row is stored.
func (c *consumerGroup) sync(r *kmsg.SyncGroupRequest, reply chan *kmsg.SyncGroupResponse) {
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
		reply <- syncError(code)
		return
	}
	c.renewSession(m)
	a := &kmsg.SyncGroupResponse{ProtocolType: r.ProtocolType, Protocol: r.Protocol, MemberAssignment: m.classicAssignment()}
	m.whenStored(func(code int16) {
		if code != 0 {
			a = syncError(code)
		}
		reply <- a
	})
}

// classicAssignment encodes the member's assigned partitions as the assignment of a SyncGroup response.
func (r *memberRow) classicAssignment() []byte {
	a := kmsg.ConsumerMemberAssignment{Version: r.Classic.Version}
	for t, partitions := range r.Assigned.Topics() {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Name, Partitions: partitions.Numbers()})
	}
	return a.AppendTo(nil)
}

// heartbeat handles the Heartbeat of a classic member. REBALANCE_IN_PROGRESS makes the member rejoin when its assignment must change.
func (c *consumerGroup) heartbeat(r *kmsg.HeartbeatRequest) int16 {
	m, code := c.classicMember(r.MemberID, r.InstanceID)
	if code != 0 {
		return code
	}
	if r.Generation != m.Epoch {
		return kerr.IllegalGeneration.Code
	}
	c.renewSession(m)
	if !c.mustRejoin(m) {
		m.revokeDeadline = time.Time{}
		return 0
	}
	// Start the rebalance timeout, within which the member must rejoin.
	c.awaitRelease(m)
	return kerr.RebalanceInProgress.Code
}

// removeLeaving removes one member of a LeaveGroup. An administrator may remove a member of either protocol.
func (c *consumerGroup) removeLeaving(l kmsg.LeaveGroupRequestMember) int16 {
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
