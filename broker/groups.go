package broker

import (
	"bytes"
	"context"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
)

// The group coordinator is independent of connections and topics, so these handlers supply both.

func (b *Broker) joinGroup(ctx context.Context, c *call, r *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.JoinGroupResponse{ErrorCode: groupDenied, Generation: -1}
	}
	if code := b.joinWait(ctx, classicArrival(r), r.MemberID == ""); code != 0 {
		return &kmsg.JoinGroupResponse{ErrorCode: code, Generation: -1, MemberID: r.MemberID}
	}
	c.detachJoin(r)
	response := b.groups.Join(ctx, c.client(), r)
	for _, m := range response.Members {
		c.reserve(ctx, 1, len(m.ProtocolMetadata))
	}
	return response
}

// detachJoin releases the memory of a request. A rebalance waits for all members, so those that are parked must not keep the
// others out. Their metadata counts against the coordinator's own bound, and nothing else may keep the frame alive.
func (c *call) detachJoin(r *kmsg.JoinGroupRequest) {
	r.Protocols = slices.Clone(distinct(r.Protocols, func(p *kmsg.JoinGroupRequestProtocol) string { return p.Name }))
	r.UnknownTags = kmsg.Tags{}
	for i, p := range r.Protocols {
		r.Protocols[i] = kmsg.JoinGroupRequestProtocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)}
	}
	c.lease.Release()
}

func (b *Broker) syncGroup(ctx context.Context, c *call, r *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.SyncGroupResponse{ErrorCode: groupDenied}
	}
	const namesProtocol = 5 // the first version that must name the protocol
	if r.Version >= namesProtocol && (r.ProtocolType == nil || r.Protocol == nil) {
		return &kmsg.SyncGroupResponse{ErrorCode: kerr.InconsistentGroupProtocol.Code}
	}
	if code := b.syncWait(ctx, r); code != 0 {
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
	r.Groups, denied = c.splitGroups(distinct(r.Groups, itself))
	response := b.groups.Describe(ctx, r)
	for i := range response.Groups {
		g := &response.Groups[i]
		for j := range g.Members {
			m := &g.Members[j]
			c.reserve(ctx, 1, len(m.ClientID)+len(m.ProtocolMetadata)+len(m.MemberAssignment))
		}
		if r.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = c.operations(ops.ResourceGroup, g.Group)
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
	r.Groups, denied = c.splitGroups(distinct(r.Groups, itself))
	response := b.groups.Delete(ctx, r)
	for _, g := range response.Groups {
		c.audit(g.ErrorCode, "group %q", g.Group)
	}
	for _, id := range denied {
		response.Groups = append(response.Groups, kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: groupDenied})
	}
	return response
}

func (b *Broker) listGroups(ctx context.Context, c *call, r *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	c.lists(c.needs.group.Group)
	response := b.listGroupsOfAddress(ctx, c, r)
	response.Groups = slices.DeleteFunc(response.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !c.seesGroup(g.Group) })
	c.reserve(ctx, len(response.Groups), 0)
	return response
}

func (c *call) client() group.Client {
	host, _, _ := net.SplitHostPort(c.conn.clientAddr())  // it is an address of TCP
	return group.Client{ID: c.clientID, Host: "/" + host} // as Kafka writes it
}
