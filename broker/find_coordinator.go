package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// coordinatesGroups is the key type of consumer groups.
const coordinatesGroups = 0

type coordinator = kmsg.FindCoordinatorResponseCoordinator

// findCoordinator says who coordinates groups. One that nobody coordinates is given to a broker
// that is in service.
func (b *Broker) findCoordinator(ctx context.Context, c *call, r *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	response, keys := kmsg.NewPtrFindCoordinatorResponse(), r.CoordinatorKeys
	if r.Version < 4 {
		keys = []string{r.CoordinatorKey}
	}
	all := make([]coordinator, len(keys))
	var allowed []*coordinator
	for i, key := range keys {
		all[i] = coordinator{Key: key, NodeID: -1, Port: -1}
		switch {
		case r.CoordinatorType != coordinatesGroups:
			all[i].ErrorCode, all[i].ErrorMessage = kerr.TransactionalIDAuthorizationFailed.Code, new("transactions and share groups are not supported")
		case !c.mayGroup(key):
			all[i].ErrorCode = groupRefused
		case !group.ValidID(key):
			all[i].ErrorCode, all[i].ErrorMessage = kerr.InvalidGroupID.Code, new("a group ID must be at most 1024 bytes of UTF-8")
		default:
			allowed = append(allowed, &all[i])
		}
	}
	if r.CoordinatorType != coordinatesGroups && len(keys) > 0 {
		b.logger.Warn("kafka: transactions and share groups are not supported", "id", keys[0])
	}
	b.claimGroups(ctx, c, allowed)
	if r.Version >= 4 {
		response.Coordinators = all
		return response
	}
	one := &all[0]
	response.NodeID, response.Host, response.Port, response.ErrorCode, response.ErrorMessage = one.NodeID, one.Host, one.Port, one.ErrorCode, one.ErrorMessage
	return response
}

// claimGroups fills in the coordinators of groups.
func (b *Broker) claimGroups(ctx context.Context, c *call, groups []*coordinator) {
	if len(groups) == 0 {
		return
	}
	brokers := cluster.Leaders(b.brokersFor(ctx, c))
	done, err := split.Each(groups, b.planeLimits().Items, func(_ int, batch []*coordinator) error {
		claims := &ops.ClaimGroupsRequest{}
		for _, g := range batch {
			candidate := brokers.Coordinator(g.Key)
			if candidate == nil || candidate.Epoch < 0 {
				return errors.New("no broker is registered with the control plane")
			}
			claims.Groups = append(claims.Groups, ops.ClaimGroup{GroupID: g.Key, BrokerID: candidate.ID, BrokerEpoch: candidate.Epoch})
		}
		claimed, err := b.plane.ClaimGroups(ctx, claims)
		if err != nil {
			return err
		}
		for i, g := range batch {
			if at := brokers.ByID(claimed.Groups[i].BrokerID); claimed.Groups[i].Error == ops.None && at != nil {
				g.NodeID, g.Host, g.Port = at.ID, at.Host, at.Port
			} else { // one that is in service by now, or was: clients ask again
				g.ErrorCode = kerr.CoordinatorNotAvailable.Code
			}
		}
		return nil
	})
	if err == nil {
		return
	}
	why := err.Error()
	for _, g := range groups[done:] {
		g.ErrorCode, g.ErrorMessage = kerr.CoordinatorNotAvailable.Code, &why
	}
}
