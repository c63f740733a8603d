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

// joining is a JoinGroup request that waits for its answer.
type joining struct {
	*kmsg.JoinGroupRequest
	client    Client
	protocols []protocol
	answer    chan *kmsg.JoinGroupResponse
}

// newMemberTimeout is how long a new member is kept during a rebalance. It does not know its id
// yet, so it cannot send heartbeats, and may have gone.
const newMemberTimeout = 5 * time.Minute

// Join answers a JoinGroup once its rebalance has led to a new generation, or when ctx ends.
func (c *Coordinator) Join(ctx context.Context, client Client, r *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	refused := func(code int16) *kmsg.JoinGroupResponse { return refusedJoin(r.MemberID, code) }
	if code := c.checkJoin(r); code != 0 {
		return refused(code)
	}
	var protocols []protocol
	for _, p := range r.Protocols {
		// A name that counted twice would look like the support of another member.
		if !slices.ContainsFunc(protocols, func(known protocol) bool { return known.Name == p.Name }) {
			protocols = append(protocols, protocol{p.Name, bytes.Clone(p.Metadata)}) // the request's bytes are not kept
		}
	}
	return ask(ctx, c, r.Group, intent(r.MemberID == ""), refused, func(g *group, answer chan *kmsg.JoinGroupResponse) {
		g.join(&joining{r, client, protocols, answer})
	})
}

// checkJoin is what can be said of a request without its group.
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

// maxProtocolType is how long the control plane lets the type of a group be.
const maxProtocolType = 256

// maxProtocols is how many assignors a member may offer. Clients offer two or three.
const maxProtocols = 100

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }

func (j *joining) rebalanceTimeout() time.Duration {
	if j.Version == 0 || j.RebalanceTimeoutMillis < 0 {
		return millis(j.SessionTimeoutMillis)
	}
	return millis(j.RebalanceTimeoutMillis)
}

func (j *joining) reason() string {
	if j.Reason == nil || *j.Reason == "" {
		return "not provided"
	}
	return *j.Reason
}

// size is that of the member that it would be.
func (j *joining) size() (whole, outline int) {
	m := member{id: j.MemberID, instance: j.InstanceID, client: j.client, protocols: j.protocols}
	if m.id == "" {
		m.id = newID(j)
	}
	return m.size()
}

func (j *joining) refuse(code int16) { j.answer <- refusedJoin(j.MemberID, code) }

func refusedJoin(member string, code int16) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.MemberID, r.ErrorCode = member, code
	return r
}

func (g *group) join(j *joining) {
	switch {
	case g.consumer == nil:
		g.joinClassic(j)
	case g.phase != empty:
		g.consumer.join(j)
	case j.MemberID != "" && g.pending[j.MemberID].IsZero():
		j.refuse(kerr.UnknownMemberID.Code)
	case j.ProtocolType == "" || len(j.protocols) == 0:
		j.refuse(kerr.InconsistentGroupProtocol.Code)
	case g.storing.running: // an empty group takes the type of whoever joins, once it is stored as empty
		j.refuse(kerr.CoordinatorLoadInProgress.Code)
	default:
		g.toClassicType()
		g.joinClassic(j)
	}
}

func (g *group) joinClassic(j *joining) {
	_, isPending := g.pending[j.MemberID]
	g.begun = g.begun || j.MemberID == ""
	switch size, _ := j.size(); {
	case !g.exists():
		j.refuse(kerr.UnknownMemberID.Code)
	case size > smallMemberBytes && g.term.bytes+size > maxTermBytes && g.members[j.MemberID] == nil:
		g.log().Warn("kafka: a member must retry joining: consumer groups on this broker have reached their memory limit",
			"client", j.client.ID, "limit", maxTermBytes)
		j.refuse(kerr.CoordinatorLoadInProgress.Code)
	case !g.fits(j):
		j.answer <- refusedJoin("", kerr.GroupMaxSizeReached.Code)
		delete(g.pending, j.MemberID)
		if m := g.members[j.MemberID]; m != nil {
			g.remove(m)
			g.lost("no memory for a member")
		}
	case !g.supports(j.ProtocolType, j.protocols):
		j.refuse(kerr.InconsistentGroupProtocol.Code)
	case j.MemberID == "" && j.InstanceID != nil:
		g.joinStatic(j)
	case j.MemberID == "" && j.Version >= 4:
		g.promise(j)
	case j.MemberID == "":
		g.add(newID(j), j)
	case isPending && j.InstanceID == nil:
		delete(g.pending, j.MemberID)
		g.add(j.MemberID, j)
	default:
		g.rejoin(j)
	}
}

// newID is the id of a new member, which nobody can guess.
func newID(j *joining) string {
	of := j.client.ID
	if j.InstanceID != nil {
		of = *j.InstanceID
	}
	// A client that decodes strings could not send back an id that is not UTF-8.
	return strings.ToValidUTF8(of[:min(len(of), maxIDPrefix)], "") + "-" + rand.Text()
}

const maxIDPrefix = 255

// fits says whether there is room for a joining member, in the group and in its stored state.
func (g *group) fits(j *joining) bool {
	m := g.members[j.MemberID]
	if j.MemberID == "" && j.InstanceID != nil {
		m = g.members[g.static[*j.InstanceID]]
	}
	size, outline := j.size()
	if m != nil {
		was, wasOutline := m.size()
		size, outline = size-was, outline-wasOutline
	}
	if g.bytes+size > maxGroupBytes || g.outlineBytes+outline > g.term.maxStateBytes() {
		g.log().Warn("kafka: rejected a member: its consumer group would be too large", "member", j.MemberID, "client", j.client.ID,
			"members", len(g.members), "bytes", g.bytes+size, "limit", maxGroupBytes,
			"name_bytes", g.outlineBytes+outline, "name_limit", g.term.maxStateBytes())
		return false
	}
	if !g.hasPlace(m) {
		g.log().Warn("kafka: rejected a member: its consumer group is full",
			"member", j.MemberID, "client", j.client.ID, "limit", g.term.config.MaxMembers)
		return false
	}
	return true
}

// hasPlace says whether a member, nil for a new one, has a place among MaxMembers. While
// members join, it goes to who comes first: those that are gone keep nobody out.
func (g *group) hasPlace(m *member) bool {
	if g.phase == preparing {
		return m != nil && m.join != nil || g.joined < g.term.config.MaxMembers
	}
	return m != nil || len(g.members) < g.term.config.MaxMembers
}

// promise gives a client an id, with which it must join again. Otherwise clients that give up
// before their answer would leave members behind.
func (g *group) promise(j *joining) {
	if len(g.pending) >= maxPending {
		j.refuse(kerr.CoordinatorNotAvailable.Code)
		return
	}
	id, until := newID(j), g.term.now().Add(millis(j.SessionTimeoutMillis))
	g.pending[id] = until
	g.by(until)
	j.answer <- refusedJoin(id, kerr.MemberIDRequired.Code)
}

// maxPending is how many ids are given out at a time.
const maxPending = 10_000

func (g *group) add(id string, j *joining) {
	if len(g.members) == 0 {
		g.protocolType = j.ProtocolType
	}
	g.term.members++
	m := &member{id: id, number: g.term.members, instance: j.InstanceID, client: j.client, isNew: true,
		session: millis(j.SessionTimeoutMillis), rebalance: j.rebalanceTimeout(), protocols: j.protocols}
	g.put(m)
	m.deadline = g.term.now().Add(newMemberTimeout)
	g.by(m.deadline)
	g.newcomer = true
	g.parkJoin(m, j)
	g.rebalanceOr("member " + id + " joined; client reason: " + j.reason())
}

// rejoin takes a JoinGroup of a member. If nothing has changed for the member, it only gets the
// present generation. The leader is an exception: it joins again to start a new assignment.
func (g *group) rejoin(j *joining) {
	if code := g.check(j.MemberID, j.InstanceID); code != 0 {
		j.refuse(code)
		return
	}
	m := g.members[j.MemberID]
	if m.matches(j.protocols) && (g.phase == completing || g.phase == stable && m.id != g.leader) {
		g.alive(m)
		j.answer <- g.joinAnswer(m)
		return
	}
	g.update(m, j)
	g.rebalanceOr("member " + m.id + " rejoined; client reason: " + j.reason())
}

// update takes over what a member says now.
func (g *group) update(m *member, j *joining) {
	g.count(m, -1)
	m.outlined = false
	m.client, m.session, m.rebalance, m.protocols = j.client, millis(j.SessionTimeoutMillis), j.rebalanceTimeout(), j.protocols
	g.count(m, 1)
	if !m.isNew {
		g.alive(m)
	}
	g.parkJoin(m, j)
}

// joinStatic takes a member with an instance id that has restarted. It may replace an earlier
// member of that id. In a stable group it takes over that one's partitions without a rebalance.
func (g *group) joinStatic(j *joining) {
	old := g.members[g.static[*j.InstanceID]]
	if old == nil {
		g.add(newID(j), j)
		return
	}
	led := g.leader
	m := g.replace(old, newID(j))
	g.update(m, j)
	switch {
	case g.phase == preparing:
		g.tryEndJoin()
	case g.phase == stable && g.vote() == g.protocol && g.storing.doubt != g.generation:
		// As after a rebalance, the new owner must find the offsets that the old one was allowed to commit.
		g.store(func(code int16) { g.afterCommits(func() { g.answerStatic(m, j, led, code) }) })
	default:
		g.rebalance("static member " + *m.instance + " rejoined; client reason: " + j.reason())
	}
}

// replace gives a static member a new member id, and fences the old one.
func (g *group) replace(old *member, id string) *member {
	g.answerJoin(old, refusedJoin(old.id, kerr.FencedInstanceID.Code))
	g.answerSync(old, refusedSync(kerr.FencedInstanceID.Code))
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

// answerStatic answers a static member that has restarted, once its new id is stored. If a
// rebalance has begun meanwhile, the member waits for its end, as all do.
func (g *group) answerStatic(m *member, j *joining, led string, code int16) {
	if g.gone || g.phase != stable || m.join != j.answer {
		return
	}
	if code != 0 {
		g.answerJoin(m, refusedJoin("", code))
		return
	}
	a := g.joinAnswer(m)
	if j.Version >= 9 {
		a.SkipAssignment = g.leader == m.id
	} else { // it must not share out, so it is not told that it leads
		a.LeaderID, a.Members = led, nil
	}
	g.answerJoin(m, a)
}

// parkJoin keeps a JoinGroup until the rebalance has a new generation. An earlier one of the same
// member is answered at once: nobody waits for it any more.
func (g *group) parkJoin(m *member, j *joining) {
	g.answerJoin(m, refusedJoin(m.id, kerr.RebalanceInProgress.Code))
	m.join = j.answer
	g.joined++
}

func (g *group) answerJoin(m *member, a *kmsg.JoinGroupResponse) {
	if m.join != nil {
		m.join <- a
		m.join = nil
		g.joined--
	}
}

// joinAnswer tells a member of the new generation. Only the leader gets the list of members.
func (g *group) joinAnswer(m *member) *kmsg.JoinGroupResponse {
	a := kmsg.NewPtrJoinGroupResponse()
	a.Generation, a.ProtocolType, a.Protocol, a.LeaderID, a.MemberID = g.generation, new(g.protocolType), new(g.protocol), g.leader, m.id
	if m.id != g.leader {
		return a
	}
	for _, each := range g.sorted() {
		a.Members = append(a.Members,
			kmsg.JoinGroupResponseMember{MemberID: each.id, InstanceID: each.instance, ProtocolMetadata: each.metadata(g.protocol)})
	}
	return a
}
