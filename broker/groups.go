package broker

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// The group coordinator is independent of connections and topics, so these handlers supply both.

func (b *Broker) joinGroup(ctx context.Context, c *call, r *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.JoinGroupResponse{ErrorCode: groupDenied, Generation: -1}
	}
	if code := b.migrations.AdmitJoin(ctx, r); code != 0 {
		return &kmsg.JoinGroupResponse{ErrorCode: code, Generation: -1, MemberID: r.MemberID}
	}
	c.detachJoin(r)
	response := b.groups.Join(ctx, c.client(), r)
	for _, m := range response.Members {
		c.reserve(ctx, 1, len(m.ProtocolMetadata))
	}
	return response
}

func (b *Broker) syncGroup(ctx context.Context, c *call, r *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.SyncGroupResponse{ErrorCode: groupDenied}
	}
	const namesProtocol = 5 // the first version that must name the protocol
	if r.Version >= namesProtocol && (r.ProtocolType == nil || r.Protocol == nil) {
		return &kmsg.SyncGroupResponse{ErrorCode: kerr.InconsistentGroupProtocol.Code}
	}
	if code := b.migrations.AdmitSync(ctx, r); code != 0 {
		return &kmsg.SyncGroupResponse{ErrorCode: code}
	}
	return b.groups.Sync(ctx, r)
}

func (b *Broker) heartbeat(ctx context.Context, c *call, r *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.HeartbeatResponse{ErrorCode: groupDenied}
	}
	return b.groups.Heartbeat(ctx, r)
}

func (b *Broker) leaveGroup(ctx context.Context, c *call, r *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.LeaveGroupResponse{ErrorCode: groupDenied}
	}
	return b.groups.LeaveGroup(ctx, r)
}

func (b *Broker) describeGroups(ctx context.Context, c *call, r *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse {
	var denied []string
	r.Groups, denied = c.splitGroups(distinct(r.Groups, identity))
	response := b.groups.Describe(ctx, r)
	for i := range response.Groups {
		g := &response.Groups[i]
		for j := range g.Members {
			m := &g.Members[j]
			c.reserve(ctx, 1, len(m.ClientID)+len(m.ProtocolMetadata)+len(m.MemberAssignment))
		}
		if r.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = c.authorizedOperations(ops.ResourceGroup, g.Group)
		}
	}
	for _, id := range denied {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = id
		g.ErrorCode = groupDenied
		response.Groups = append(response.Groups, g)
	}
	return response
}

func (b *Broker) deleteGroups(ctx context.Context, c *call, r *kmsg.DeleteGroupsRequest) *kmsg.DeleteGroupsResponse {
	var denied []string
	r.Groups, denied = c.splitGroups(distinct(r.Groups, identity))
	response := b.groups.Delete(ctx, r)
	for _, g := range response.Groups {
		c.audit(g.ErrorCode, ops.ResourceGroup, g.Group, "group %q", g.Group)
	}
	for _, id := range denied {
		response.Groups = append(response.Groups, kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: groupDenied})
	}
	return response
}

func (b *Broker) listGroups(ctx context.Context, c *call, r *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	c.recordListing(c.api.needs.group.Group)
	response := b.listGroupsOfAddress(ctx, c, r)
	response.Groups = slices.DeleteFunc(response.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !c.seesGroup(g.Group) })
	c.reserve(ctx, len(response.Groups), 0)
	return response
}
