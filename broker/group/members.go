package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Heartbeat renews the session of a classic member, and notifies the member of a rebalance.
func (c *Coordinator) Heartbeat(ctx context.Context, r *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse {
	if r.Group == "" {
		return heartbeatResponse(kerr.InvalidGroupID.Code)
	}
	return callGroup(ctx, c, r.Group, usesGroup, heartbeatResponse, func(g *group, reply chan *kmsg.HeartbeatResponse) {
		reply <- heartbeatResponse(g.heartbeat(r))
	})
}

func heartbeatResponse(code int16) *kmsg.HeartbeatResponse {
	return &kmsg.HeartbeatResponse{ErrorCode: code}
}

// heartbeat handles the Heartbeat of a classic member, and returns the error code. REBALANCE_IN_PROGRESS makes the member rejoin.
func (g *group) heartbeat(r *kmsg.HeartbeatRequest) int16 {
	if g.consumer != nil {
		return g.consumer.heartbeat(r)
	}
	if code := g.check(r.MemberID, r.InstanceID); code != 0 {
		return code
	}
	if r.Generation != g.generationOf(g.members[r.MemberID]) {
		return kerr.IllegalGeneration.Code
	}
	g.renewSession(g.members[r.MemberID])
	if g.phase == preparing {
		return kerr.RebalanceInProgress.Code
	}
	return 0
}

// LeaveGroup removes members from their group.
func (c *Coordinator) LeaveGroup(ctx context.Context, r *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	errorResponse := func(code int16) *kmsg.LeaveGroupResponse {
		return &kmsg.LeaveGroupResponse{ErrorCode: code}
	}
	if r.Group == "" {
		return errorResponse(kerr.InvalidGroupID.Code)
	}
	return callGroup(ctx, c, r.Group, usesGroup, errorResponse, func(g *group, reply chan *kmsg.LeaveGroupResponse) { reply <- g.leave(r) })
}

// leave handles a LeaveGroup by removing the listed members and rebalancing the rest. Before version 3, a request names only one member.
func (g *group) leave(r *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	leaving := r.Members
	a := kmsg.NewPtrLeaveGroupResponse()
	if r.Version < 3 {
		leaving = []kmsg.LeaveGroupRequestMember{{MemberID: r.MemberID}}
	}
	before := len(g.members)
	for _, l := range leaving {
		each := kmsg.LeaveGroupResponseMember{MemberID: l.MemberID, InstanceID: l.InstanceID, ErrorCode: g.removeLeaving(l)}
		a.Members = append(a.Members, each)
		if r.Version < 3 {
			a.ErrorCode = each.ErrorCode
		}
	}
	if len(g.members) < before {
		g.rebalanceAfterRemoval("members left")
	}
	g.tryEndJoin() // the rebalance may have waited for a pending member id
	return a
}

// removeLeaving removes one member of a LeaveGroup. An administrator identifies a member only by its instance id.
func (g *group) removeLeaving(l kmsg.LeaveGroupRequestMember) int16 {
	if _, ok := g.pending[l.MemberID]; ok {
		delete(g.pending, l.MemberID)
		return 0
	}
	if g.consumer != nil && !g.isShare() {
		return g.consumer.removeLeaving(l)
	}
	id := l.MemberID
	if id == "" && l.InstanceID != nil {
		id = g.static[*l.InstanceID]
	}
	if code := g.check(id, l.InstanceID); code != 0 {
		return code
	}
	reason := "not provided"
	if l.Reason != nil {
		reason = *l.Reason
	}
	g.log().Info("kafka: a member left its consumer group", "member", id, "reason", reason)
	g.remove(g.members[id])
	return 0
}
