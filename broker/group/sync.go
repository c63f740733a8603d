package group

import (
	"bytes"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Sync responds to a SyncGroup when the leader's assignment is stored, or when ctx ends.
func (c *Coordinator) Sync(ctx context.Context, r *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	if r.Group == "" {
		return syncError(kerr.InvalidGroupID.Code)
	}
	return callGroup(ctx, c, r.Group, usesGroup, syncError, func(g *group, reply chan *kmsg.SyncGroupResponse) { g.sync(r, reply) })
}

func syncError(code int16) *kmsg.SyncGroupResponse {
	return &kmsg.SyncGroupResponse{ErrorCode: code}
}

// checkSync returns 0 if a SyncGroup is valid for the classic group's current generation, and otherwise the error code.
func (g *group) checkSync(r *kmsg.SyncGroupRequest) int16 {
	switch code := g.check(r.MemberID, r.InstanceID); {
	case code != 0:
		return code
	case r.Generation != g.generationOf(g.members[r.MemberID]):
		return kerr.IllegalGeneration.Code
	case g.members[r.MemberID].epoch != 0: // the group has just become classic, and has no protocol yet
		return kerr.RebalanceInProgress.Code
	case r.ProtocolType != nil && *r.ProtocolType != g.protocolType, r.Protocol != nil && *r.Protocol != g.protocol:
		return kerr.InconsistentGroupProtocol.Code
	case g.phase == preparing:
		return kerr.RebalanceInProgress.Code
	}
	return 0
}

// sync handles a SyncGroup. A stable group responds immediately. Otherwise the request is parked until the leader's assignment is stored.
func (g *group) sync(r *kmsg.SyncGroupRequest, reply chan *kmsg.SyncGroupResponse) {
	if g.consumer != nil {
		g.consumer.sync(r, reply)
		return
	}
	if code := g.checkSync(r); code != 0 {
		reply <- syncError(code)
		return
	}
	m := g.members[r.MemberID]
	m.synced = true
	if g.phase == stable {
		g.renewSession(m)
		reply <- g.syncResponse(m)
		return
	}
	g.respondToSync(m, syncError(kerr.RebalanceInProgress.Code)) // an earlier request, which the client has abandoned
	m.sync = reply
	if m.id == g.leader && !g.assigned {
		g.assign(r.GroupAssignment)
	}
}

// assign stores the leader's assignment, and then responds to the members' SyncGroup requests. Earlier commits complete first, so that the
// new owner of a partition sees the last committed offset.
func (g *group) assign(assignments []kmsg.SyncGroupRequestGroupAssignment) {
	size := 0
	for _, a := range assignments {
		size += len(a.MemberAssignment)
	}
	if size > maxGroupBytes {
		g.log().Error("kafka: the assignment of a consumer group is too large",
			"members", len(g.members), "bytes", size, "limit", maxGroupBytes)
		g.assignmentFailed(kerr.UnknownServerError.Code)
		return
	}
	for _, m := range g.members {
		m.assignment = nil // a member that the leader omits gets no partitions
	}
	for _, a := range assignments {
		if m := g.members[a.MemberID]; m != nil {
			m.assignment = bytes.Clone(a.MemberAssignment)
		}
	}
	g.assigned = true
	generation := g.generation
	outdated := func() bool { return g.dropped || g.phase != completing || g.generation != generation } // a new rebalance has begun
	g.afterCommits(func() {
		if outdated() {
			return
		}
		g.store(func(code int16) {
			switch {
			case outdated():
			case code != 0:
				g.assignmentFailed(code)
			default:
				g.stabilize()
			}
		})
	})
}

func (g *group) assignmentFailed(code int16) {
	for _, m := range g.members {
		g.completeSync(m, syncError(code))
	}
	g.rebalance("the assignment was not stored")
}

// stabilize ends a rebalance once the assignment is stored, and sends each waiting member its assignment.
func (g *group) stabilize() {
	g.phase = stable
	g.term.metrics.rebalances.Inc()
	for _, m := range g.members {
		g.completeSync(m, g.syncResponse(m))
	}
}

// completeSync responds to a member's parked SyncGroup. The session is renewed, because the member could not send heartbeats while waiting.
func (g *group) completeSync(m *member, a *kmsg.SyncGroupResponse) {
	if m.sync != nil {
		g.renewSession(m)
		g.respondToSync(m, a)
	}
}

func (g *group) respondToSync(m *member, a *kmsg.SyncGroupResponse) {
	if m.sync != nil {
		m.sync <- a
		m.sync = nil
	}
}

func (g *group) syncResponse(m *member) *kmsg.SyncGroupResponse {
	return &kmsg.SyncGroupResponse{ProtocolType: new(g.protocolType), Protocol: new(g.protocol), MemberAssignment: m.assignment}
}
