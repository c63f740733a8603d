package group

import (
	"bytes"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// joinRequest is a JoinGroup request that waits for its response.
type joinRequest struct {
	*kmsg.JoinGroupRequest
	client    Client
	protocols []protocol
	reply     chan *kmsg.JoinGroupResponse
}

// newMemberTimeout is how long a new member is kept during a rebalance. A new member does not know its id yet and cannot send heartbeats,
// so the coordinator cannot detect whether the member is alive.
const newMemberTimeout = 5 * time.Minute

// Join responds to a JoinGroup once the rebalance has led to a new generation, or when ctx ends.
func (c *Coordinator) Join(ctx context.Context, client Client, r *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	errorResponse := func(code int16) *kmsg.JoinGroupResponse { return joinError(r.MemberID, code) }
	if code := c.checkJoin(r); code != 0 {
		return errorResponse(code)
	}
	var protocols []protocol
	for _, p := range r.Protocols {
		// Skip duplicates: a protocol that was counted twice would appear to be supported by another member.
		if !slices.ContainsFunc(protocols, func(known protocol) bool { return known.Name == p.Name }) {
			protocols = append(protocols, protocol{p.Name, bytes.Clone(p.Metadata)}) // cloned, so that the request can be freed
		}
	}
	return callGroup(ctx, c, r.Group, intent(r.MemberID == ""), errorResponse, func(g *group, reply chan *kmsg.JoinGroupResponse) {
		g.join(&joinRequest{r, client, protocols, reply})
	})
}

// checkJoin validates the fields that do not depend on the group.
func (c *Coordinator) checkJoin(r *kmsg.JoinGroupRequest) int16 {
	session := millis(r.SessionTimeoutMillis)
	switch {
	case r.Group == "":
		return kerr.InvalidGroupID.Code
	case session < c.config.MinSessionTimeout || session > c.config.MaxSessionTimeout:
		return kerr.InvalidSessionTimeout.Code
	case len(r.ProtocolType) > maxProtocolType || !utf8.ValidString(r.ProtocolType) || len(r.Protocols) > maxProtocols:
		return kerr.InconsistentGroupProtocol.Code
	}
	return 0
}

// maxProtocolType is the control plane's limit for the length of a protocol type.
const maxProtocolType = 256

// maxProtocols is how many assignors a member may offer. Clients offer two or three.
const maxProtocols = 100

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }

func (j *joinRequest) rebalanceTimeout() time.Duration {
	if j.Version == 0 || j.RebalanceTimeoutMillis < 0 {
		return millis(j.SessionTimeoutMillis)
	}
	return millis(j.RebalanceTimeoutMillis)
}

func (j *joinRequest) reason() string {
	if j.Reason == nil || *j.Reason == "" {
		return "not provided"
	}
	return *j.Reason
}

// size returns the size of the member that the request would create.
func (j *joinRequest) size() (whole, outline int) {
	m := member{id: j.MemberID, instance: j.InstanceID, client: j.client, protocols: j.protocols}
	if m.id == "" {
		m.id = newID(j)
	}
	return m.size()
}

func (j *joinRequest) reject(code int16) { j.reply <- joinError(j.MemberID, code) }

func joinError(member string, code int16) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.MemberID = member
	r.ErrorCode = code
	return r
}

// join routes a JoinGroup by the group's type. An empty consumer group or streams group is first converted to a classic group.
func (g *group) join(j *joinRequest) {
	switch {
	case g.consumer == nil:
		g.joinClassic(j)
	case g.isShare(), g.isStreams() && g.phase != empty:
		j.reject(kerr.InconsistentGroupProtocol.Code)
	case g.phase != empty:
		g.consumer.join(j)
	// The group is empty, so the only valid member ids are those issued with MEMBER_ID_REQUIRED (pending).
	case j.MemberID != "" && g.pending[j.MemberID].IsZero():
		j.reject(kerr.UnknownMemberID.Code)
	case j.ProtocolType == "" || len(j.protocols) == 0:
		j.reject(kerr.InconsistentGroupProtocol.Code)
	case g.writes.running: // an empty group takes the type of the joining member, but only once stored as empty
		j.reject(kerr.CoordinatorLoadInProgress.Code)
	default:
		g.toClassicType()
		g.joinClassic(j)
	}
}

// joinClassic handles a JoinGroup for a classic group. joinClassic checks the limits and the protocols, and then issues a member id, adds a
// member, or lets a known member rejoin.
func (g *group) joinClassic(j *joinRequest) {
	_, isPending := g.pending[j.MemberID]
	// As in Kafka, a join without a member id creates the group.
	g.created = g.created || j.MemberID == ""
	switch size, _ := j.size(); {
	case !g.exists():
		j.reject(kerr.UnknownMemberID.Code)
	// Small members are admitted even beyond the memory limit of all groups together.
	case size > smallMemberBytes && g.term.bytes+size > maxTermBytes && g.members[j.MemberID] == nil:
		g.log().Warn("kafka: a member must retry joining: consumer groups on this broker have reached their memory limit",
			"client", j.client.ID, "limit", maxTermBytes)
		j.reject(kerr.CoordinatorLoadInProgress.Code)
	// A known member that no longer fits is removed, as is a pending id. The response therefore has no member id.
	case !g.fits(j):
		j.reply <- joinError("", kerr.GroupMaxSizeReached.Code)
		delete(g.pending, j.MemberID)
		if m := g.members[j.MemberID]; m != nil {
			g.remove(m)
			g.rebalanceAfterRemoval("no memory for a member")
		}
	case !g.supports(j.ProtocolType, j.protocols):
		j.reject(kerr.InconsistentGroupProtocol.Code)
	case j.MemberID == "" && j.InstanceID != nil:
		g.joinStatic(j)
	case j.MemberID == "" && j.Version >= 4:
		g.issueMemberID(j)
	case j.MemberID == "":
		g.add(newID(j), j)
	case isPending && j.InstanceID == nil:
		delete(g.pending, j.MemberID)
		g.add(j.MemberID, j)
	default:
		g.rejoin(j)
	}
}

// newID returns an unguessable id for a new member.
func newID(j *joinRequest) string {
	of := j.client.ID
	if j.InstanceID != nil {
		of = *j.InstanceID
	}
	// A client that decodes strings could not send back an id that is not UTF-8.
	return strings.ToValidUTF8(of[:min(len(of), maxIDPrefix)], "") + "-" + rand.Text()
}

const maxIDPrefix = 255

// fits reports whether a joining member fits within the limits on the group's member count, memory and stored state. A member that rejoins,
// or replaces a static member, counts only with the change in size.
func (g *group) fits(j *joinRequest) bool {
	m := g.members[j.MemberID]
	if j.MemberID == "" && j.InstanceID != nil {
		m = g.members[g.static[*j.InstanceID]]
	}
	size, outline := j.size()
	if m != nil {
		was, wasOutline := m.size()
		size -= was
		outline -= wasOutline
	}
	if g.bytes+size > maxGroupBytes || g.outlineBytes+outline > g.term.maxStateBytes() {
		g.log().Warn("kafka: rejected a member: its consumer group would be too large", "member", j.MemberID, "client", j.client.ID,
			"members", len(g.members), "bytes", g.bytes+size, "limit", maxGroupBytes,
			"name_bytes", g.outlineBytes+outline, "name_limit", g.term.maxStateBytes())
		return false
	}
	if !g.hasMemberSlot(m) {
		g.log().Warn("kafka: rejected a member: its consumer group is full",
			"member", j.MemberID, "client", j.client.ID, "limit", g.term.config.MaxMembers)
		return false
	}
	return true
}

// hasMemberSlot reports whether a member fits within MaxMembers. m is nil for a new member. During a rebalance only the members that have
// joined count, so that dead members do not block new members.
func (g *group) hasMemberSlot(m *member) bool {
	if g.phase == preparing {
		return (m != nil && m.join != nil) || g.joined < g.term.config.MaxMembers
	}
	return m != nil || len(g.members) < g.term.config.MaxMembers
}

// issueMemberID gives a client an id with which to join again (KIP-394). Otherwise clients that time out before their response would leave
// members behind.
func (g *group) issueMemberID(j *joinRequest) {
	if len(g.pending) >= maxPending {
		j.reject(kerr.CoordinatorNotAvailable.Code)
		return
	}
	id := newID(j)
	until := g.term.now().Add(millis(j.SessionTimeoutMillis))
	g.pending[id] = until
	g.scheduleCheck(until)
	j.reply <- joinError(id, kerr.MemberIDRequired.Code)
}

// maxPending bounds the ids that are issued and not yet used.
const maxPending = 10_000

// add adds a new member, parks its JoinGroup, and starts or continues a rebalance.
func (g *group) add(id string, j *joinRequest) {
	if len(g.members) == 0 {
		g.protocolType = j.ProtocolType
	}
	g.term.members++
	m := &member{id: id, number: g.term.members, instance: j.InstanceID, client: j.client, isNew: true,
		session: millis(j.SessionTimeoutMillis), rebalance: j.rebalanceTimeout(), protocols: j.protocols}
	g.put(m)
	// The member cannot send heartbeats before it knows its id, so the session timeout does not apply yet.
	m.deadline = g.term.now().Add(newMemberTimeout)
	g.scheduleCheck(m.deadline)
	// A newcomer extends the initial rebalance delay of a group that was empty.
	g.newcomer = true
	g.parkJoin(m, j)
	g.rebalanceOr("member " + id + " joined; client reason: " + j.reason())
}

// rejoin handles the JoinGroup of a known member. If nothing has changed for the member, the response has the current generation, and no
// rebalance starts. The leader of a stable group is an exception, because the leader rejoins to start a new assignment.
func (g *group) rejoin(j *joinRequest) {
	if code := g.check(j.MemberID, j.InstanceID); code != 0 {
		j.reject(code)
		return
	}
	m := g.members[j.MemberID]
	if m.matches(j.protocols) && (g.phase == completing || (g.phase == stable && m.id != g.leader)) {
		g.renewSession(m)
		j.reply <- g.joinResponse(m)
		return
	}
	g.update(m, j)
	g.rebalanceOr("member " + m.id + " rejoined; client reason: " + j.reason())
}

// update applies the timeouts and protocols of a member's new JoinGroup, and parks the request.
func (g *group) update(m *member, j *joinRequest) {
	// Take the member out of the group's totals while its size and protocols change.
	g.count(m, -1)
	m.outlined = false
	m.client = j.client
	m.session = millis(j.SessionTimeoutMillis)
	m.rebalance = j.rebalanceTimeout()
	m.protocols = j.protocols
	g.count(m, 1)
	// A new member does not know its id yet, and keeps newMemberTimeout instead of a session timeout.
	if !m.isNew {
		g.renewSession(m)
	}
	g.parkJoin(m, j)
}

// joinStatic handles the JoinGroup of a static member that has started or restarted. The member replaces any earlier member with the same
// instance id. In a stable group, the new member takes over the earlier member's partitions without a rebalance, unless the group's
// protocol would change, or a write of this generation with an unknown outcome could still bring back the old member id.
func (g *group) joinStatic(j *joinRequest) {
	old := g.members[g.static[*j.InstanceID]]
	if old == nil {
		g.add(newID(j), j)
		return
	}
	previousLeader := g.leader
	m := g.replace(old, newID(j))
	g.update(m, j)
	switch {
	case g.phase == preparing:
		g.tryEndJoin()
	case g.phase == stable && g.selectProtocol() == g.protocol && g.writes.uncertainGeneration != g.generation:
		// As after a rebalance, the new owner must see the offsets that the old owner was allowed to commit.
		g.store(func(code int16) { g.afterCommits(func() { g.respondToStatic(m, j, previousLeader, code) }) })
	default:
		g.rebalance("static member " + *m.instance + " rejoined; client reason: " + j.reason())
	}
}

// replace gives a static member a new member id, and fences the old id.
func (g *group) replace(old *member, id string) *member {
	g.respondToJoin(old, joinError(old.id, kerr.FencedInstanceID.Code))
	g.respondToSync(old, syncError(kerr.FencedInstanceID.Code))
	m := *old
	leads := g.leader == old.id
	g.remove(old)
	m.id = id
	g.put(&m)
	if leads {
		g.leader = id
	}
	return &m
}

// respondToStatic responds to a restarted static member once its new id is stored. If a rebalance has begun meanwhile, the member waits for
// the end of the rebalance like all other members. code is the outcome of the write, and previousLeader is the leader's id before the
// restart.
func (g *group) respondToStatic(m *member, j *joinRequest, previousLeader string, code int16) {
	// If m.join differs, this JoinGroup already has its response, for example because the member has sent another JoinGroup.
	if g.dropped || g.phase != stable || m.join != j.reply {
		return
	}
	if code != 0 {
		g.respondToJoin(m, joinError("", code))
		return
	}
	a := g.joinResponse(m)
	// The generation already has its assignment, so a restarted leader must not compute a new assignment.
	if j.Version >= 9 {
		a.SkipAssignment = g.leader == m.id
	} else { // before SkipAssignment, a leader would compute an assignment, so the member is not named as the leader
		a.LeaderID = previousLeader
		a.Members = nil
	}
	g.respondToJoin(m, a)
}

// parkJoin holds a JoinGroup until the rebalance has produced a new generation. An earlier request of the same member fails immediately,
// because the client no longer waits for the earlier response.
func (g *group) parkJoin(m *member, j *joinRequest) {
	g.respondToJoin(m, joinError(m.id, kerr.RebalanceInProgress.Code))
	m.join = j.reply
	g.joined++
}

func (g *group) respondToJoin(m *member, a *kmsg.JoinGroupResponse) {
	if m.join != nil {
		m.join <- a
		m.join = nil
		g.joined--
	}
}

// joinResponse builds a member's JoinGroup response for the current generation. Only the leader gets the list of members.
func (g *group) joinResponse(m *member) *kmsg.JoinGroupResponse {
	a := kmsg.NewPtrJoinGroupResponse()
	a.Generation = g.generation
	a.ProtocolType = new(g.protocolType)
	a.Protocol = new(g.protocol)
	a.LeaderID = g.leader
	a.MemberID = m.id
	if m.id != g.leader {
		return a
	}
	for _, each := range g.sorted() {
		a.Members = append(a.Members,
			kmsg.JoinGroupResponseMember{MemberID: each.id, InstanceID: each.instance, ProtocolMetadata: each.metadata(g.protocol)})
	}
	return a
}
