package broker

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/broker/internal/redirect"
	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// The key types of FindCoordinator.
const coordinatesGroups, coordinatesTransactions = 0, 1

type coordinator = kmsg.FindCoordinatorResponseCoordinator

// findCoordinator says who coordinates groups or transactional IDs. A stored group that nobody coordinates is
// given to a broker that is in service. Any other is stored by the broker that is named here, once a client joins it or
// commits to it: looking for a coordinator needs only the permission to describe.
func (b *Broker) findCoordinator(ctx context.Context, c *call, r *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	response := kmsg.NewPtrFindCoordinatorResponse()
	keys := r.CoordinatorKeys
	if r.Version < 4 {
		keys = []string{r.CoordinatorKey}
	}
	all := make([]coordinator, len(keys))
	var allowed []*coordinator
	for i, key := range keys {
		all[i] = coordinator{Key: key, NodeID: -1, Port: -1}
		v := b.admitCoordinatorKey(c, r.CoordinatorType, key)
		all[i].ErrorCode = v.code
		all[i].ErrorMessage = v.message
		if v.code == 0 {
			allowed = append(allowed, &all[i])
		}
	}
	b.awaitCrashes(ctx, c)
	view := b.viewOf(ctx, c)
	if r.CoordinatorType == coordinatesTransactions {
		b.spreadTransactions(view, allowed)
	} else {
		view = b.claimSettledGroups(ctx, c, view, allowed)
	}
	for _, found := range allowed {
		if at := view.Listing(view.All.ByID(found.NodeID)); at != nil {
			found.NodeID = at.ID
			found.Host = at.Host
			found.Port = at.Port
		}
	}
	if r.Version >= 4 {
		response.Coordinators = all
		return response
	}
	one := &all[0]
	response.NodeID = one.NodeID
	response.Host = one.Host
	response.Port = one.Port
	response.ErrorCode = one.ErrorCode
	response.ErrorMessage = one.ErrorMessage
	if one.ErrorCode == 0 && b.promptsMetadata(c) {
		response.NodeID = unlistedID
	}
	return response
}

// unlistedID is in no Metadata response.
const unlistedID = math.MaxInt32

// promptsMetadata reports whether a draining broker names the coordinator by an unknown ID, once, which makes the client ask for
// metadata.
func (b *Broker) promptsMetadata(c *call) bool {
	if c.conn.prompted || !b.isDraining() || b.behindBalancer(c) || !c.needs(clientlib.PromptMetadata) {
		return false
	}
	c.conn.prompted = true
	return true
}

func (b *Broker) admitCoordinatorKey(c *call, keyType int8, key string) itemStatus {
	switch {
	case keyType == coordinatesTransactions && !c.mayTransaction(key):
		return itemStatus{code: transactionDenied}
	case keyType == coordinatesTransactions: // as in Kafka, InitProducerId refuses an invalid ID
	case keyType != coordinatesGroups:
		return errorStatus(kerr.InvalidRequest, "the key type must be 0 (any group) or 1 (transaction); there are no share coordinators")
	case !c.mayGroup(key):
		return itemStatus{code: groupDenied}
	case !group.ValidID(key):
		return itemStatus{kerr.InvalidGroupID.Code, new("a group ID must be at most 1024 bytes of UTF-8")}
	}
	return itemStatus{}
}

// spreadTransactions fills in the node IDs of the coordinators of transactional IDs. Any broker would do, so nothing is stored.
func (b *Broker) spreadTransactions(view *cluster.View, ids []*coordinator) {
	for _, id := range ids {
		if at := view.All.Coordinator(id.Key); at != nil {
			id.NodeID = at.ID
		} else {
			id.ErrorCode = kerr.CoordinatorNotAvailable.Code
		}
	}
}

// claimSettledGroups is locateGroups, repeated for a moment while this broker and the control plane disagree about a broker
// that joins or leaves, since some libraries take an error badly. It returns the view that has the coordinators.
func (b *Broker) claimSettledGroups(ctx context.Context, c *call, view *cluster.View, groups []*coordinator) *cluster.View {
	giveUp := time.Now().Add(redirect.SettleTime)
	for {
		b.locateGroups(ctx, c, view, groups)
		unsettled := slices.ContainsFunc(groups, func(g *coordinator) bool { return g.ErrorCode != 0 && g.ErrorMessage == nil })
		if !unsettled || c.needs(clientlib.Redirect) || time.Now().After(giveUp) || sleep.For(ctx, followPause) != nil {
			return view
		}
		for _, g := range groups {
			*g = coordinator{Key: g.Key, NodeID: -1, Port: -1}
		}
		view = b.viewOf(ctx, c)
	}
}

// locateGroups fills in the node IDs of the coordinators of groups. A client that would keep asking a broker that has lost the control
// plane is told the coordinator that the others would choose.
func (b *Broker) locateGroups(ctx context.Context, c *call, view *cluster.View, groups []*coordinator) {
	if !c.needs(clientlib.GuessCoordinator) || len(view.All) == 0 {
		b.claimGroups(ctx, view, groups)
		return
	}
	hasControlPlane := b.brokers.InService() || b.isLeaving()
	if hasControlPlane {
		ctx, cancel := context.WithTimeout(ctx, followFor/2)
		defer cancel()
		b.claimGroups(ctx, view, groups)
	}
	for _, g := range groups {
		if likely := view.All.Coordinator(g.Key); likely.Epoch >= 0 && (!hasControlPlane || g.ErrorCode != 0) {
			*g = coordinator{Key: g.Key, NodeID: likely.ID, Port: -1}
		}
	}
}

// claimGroups fills in the node IDs of the coordinators of groups.
func (b *Broker) claimGroups(ctx context.Context, view *cluster.View, groups []*coordinator) {
	if len(groups) == 0 {
		return
	}
	brokers := view.All
	done, err := split.Each(groups, b.planeLimits().Items, func(_ int, batch []*coordinator) error {
		claims := &ops.ClaimGroupsRequest{}
		for _, g := range batch {
			candidate := brokers.Coordinator(g.Key)
			if candidate == nil || candidate.Epoch < 0 {
				return errors.New("no broker is registered with the control plane")
			}
			claims.Groups = append(claims.Groups, ops.ClaimGroup{GroupID: g.Key, BrokerID: candidate.ID, BrokerEpoch: candidate.Epoch,
				IfExists: true})
		}
		claimed, err := b.plane.ClaimGroups(ctx, claims)
		if err != nil {
			return err
		}
		for i, g := range batch {
			at := brokers.ByID(claimed.Groups[i].BrokerID)
			if claimed.Groups[i].Error == ops.GroupIDNotFound {
				at = brokers.ByID(claims.Groups[i].BrokerID)
			}
			if at != nil {
				g.NodeID = at.ID
			} else { // it has just joined or left service; clients retry
				g.ErrorCode = kerr.CoordinatorNotAvailable.Code
			}
		}
		return nil
	})
	if err == nil {
		return
	}
	why := errcode.Message(err)
	for _, g := range groups[done:] {
		g.ErrorCode = kerr.CoordinatorNotAvailable.Code
		g.ErrorMessage = &why
	}
}
