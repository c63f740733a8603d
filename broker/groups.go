package broker

import (
	"context"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// What coordinates groups knows no connections and no topics: both are looked up here.

func init() {
	answered(0, 6, needs{group: access.Describe}, (*Broker).findCoordinator)
	answered(0, 9, needs{group: access.Read}, (*Broker).joinGroup)
	answered(0, 5, needs{group: access.Read}, (*Broker).syncGroup)
	answered(0, 4, needs{group: access.Read}, (*Broker).heartbeat)
	answered(0, 5, needs{group: access.Read}, (*Broker).leaveGroup)
	answered(0, 6, needs{group: access.Describe}, (*Broker).describeGroups)
	answered(0, 2, needs{group: access.Delete}, (*Broker).deleteGroups)
	answered(0, 5, needs{group: access.Describe, orCluster: access.Describe}, (*Broker).listGroups)
}

func (b *Broker) joinGroup(ctx context.Context, c *call, r *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.JoinGroupResponse{ErrorCode: groupRefused, Generation: -1}
	}
	return b.groups.Join(ctx, c.client(), r)
}

func (b *Broker) syncGroup(ctx context.Context, c *call, r *kmsg.SyncGroupRequest) *kmsg.SyncGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.SyncGroupResponse{ErrorCode: groupRefused}
	}
	return b.groups.Sync(ctx, r)
}

func (b *Broker) heartbeat(ctx context.Context, c *call, r *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.HeartbeatResponse{ErrorCode: groupRefused}
	}
	return b.groups.Heartbeat(ctx, r)
}

func (b *Broker) leaveGroup(ctx context.Context, c *call, r *kmsg.LeaveGroupRequest) *kmsg.LeaveGroupResponse {
	if !c.mayGroup(r.Group) {
		return &kmsg.LeaveGroupResponse{ErrorCode: groupRefused}
	}
	return b.groups.LeaveGroup(ctx, r)
}

func (b *Broker) describeGroups(ctx context.Context, c *call, r *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse {
	var denied []string
	r.Groups, denied = c.splitGroups(r.Groups)
	response := b.groups.Describe(ctx, r)
	for i := range response.Groups {
		if g := &response.Groups[i]; r.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = c.operations(ops.ResourceGroup, g.Group)
		}
	}
	for _, id := range denied {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group, g.ErrorCode = id, groupRefused
		response.Groups = append(response.Groups, g)
	}
	return response
}

func (b *Broker) deleteGroups(ctx context.Context, c *call, r *kmsg.DeleteGroupsRequest) *kmsg.DeleteGroupsResponse {
	var denied []string
	r.Groups, denied = c.splitGroups(r.Groups)
	response := b.groups.Delete(ctx, r)
	for _, g := range response.Groups {
		c.audit(g.ErrorCode, "group %q", g.Group)
	}
	for _, id := range denied {
		response.Groups = append(response.Groups, kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: groupRefused})
	}
	return response
}

func (b *Broker) listGroups(ctx context.Context, c *call, r *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse {
	c.lists(c.needs.group.Group)
	response := b.groups.List(ctx, r, b.brokers.Alive)
	response.Groups = slices.DeleteFunc(response.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !c.seesGroup(g.Group) })
	return response
}

func (c *call) client() group.Client {
	host, _, _ := net.SplitHostPort(c.conn.conn.RemoteAddr().String()) // it is an address of TCP
	return group.Client{ID: c.clientID, Host: "/" + host}              // as Kafka writes it
}

const coordinatesGroups = 0

// findCoordinator says who coordinates groups. One that nobody coordinates is given to a broker
// that is in service.
func (b *Broker) findCoordinator(ctx context.Context, from *call, r *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	response, keys := kmsg.NewPtrFindCoordinatorResponse(), r.CoordinatorKeys
	if r.Version < 4 {
		keys = []string{r.CoordinatorKey}
	}
	var denied []string
	if r.CoordinatorType == coordinatesGroups {
		keys, denied = from.splitGroups(keys)
	}
	all := b.coordinators(ctx, from, r.CoordinatorType, keys)
	for _, id := range denied {
		all = append(all, kmsg.FindCoordinatorResponseCoordinator{Key: id, NodeID: -1, Port: -1, ErrorCode: groupRefused})
	}
	for _, c := range all {
		if r.Version < 4 {
			response.NodeID, response.Host, response.Port, response.ErrorCode, response.ErrorMessage = c.NodeID, c.Host, c.Port, c.ErrorCode, c.ErrorMessage
			break
		}
		response.Coordinators = append(response.Coordinators, c)
	}
	return response
}

func (b *Broker) coordinators(ctx context.Context, c *call, kind int8, ids []string) []kmsg.FindCoordinatorResponseCoordinator {
	if len(ids) == 0 {
		return nil
	}
	all := make([]kmsg.FindCoordinatorResponseCoordinator, len(ids))
	refuse := func(e *kerr.Error, why string) []kmsg.FindCoordinatorResponseCoordinator {
		for i := range all {
			all[i].ErrorCode, all[i].ErrorMessage = e.Code, &why
		}
		return all
	}
	for i := range all {
		all[i] = kmsg.FindCoordinatorResponseCoordinator{Key: ids[i], NodeID: -1, Port: -1}
	}
	if kind != coordinatesGroups {
		b.logger.Warn("kafka: transactions and share groups are not served", "ids", ids)
		return refuse(kerr.TransactionalIDAuthorizationFailed, "neither transactions nor share groups are served")
	}
	brokers := b.brokersFor(ctx, c)
	claims := &ops.ClaimGroupsRequest{}
	for _, id := range ids {
		candidate := cluster.Leaders(brokers).Coordinator(id)
		if candidate == nil || candidate.Epoch < 0 {
			return refuse(kerr.CoordinatorNotAvailable, "no broker is registered with the control plane")
		}
		claims.Groups = append(claims.Groups, ops.ClaimGroup{GroupID: id, BrokerID: candidate.ID, BrokerEpoch: candidate.Epoch})
	}
	claimed, err := b.plane.ClaimGroups(ctx, claims)
	if err != nil {
		return refuse(kerr.CoordinatorNotAvailable, err.Error())
	}
	for i := range all {
		at := cluster.Leaders(brokers).ByID(claimed.Groups[i].BrokerID)
		if claimed.Groups[i].Error != ops.None || at == nil { // one that is in service by now, or was: clients ask again
			all[i].ErrorCode = kerr.CoordinatorNotAvailable.Code
			continue
		}
		all[i].NodeID, all[i].Host, all[i].Port = at.ID, at.Host, at.Port
	}
	return all
}
