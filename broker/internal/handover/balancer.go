// Package handover keeps consumer groups spread over the brokers as those come and go. A [Balancer] hands groups over to brokers
// that have joined, and adopts the groups whose coordinator has left and whose members have all died.
package handover

import (
	"context"
	"log/slog"
	"time"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/lifeline"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// handOverAfter is how long the set of brokers must be unchanged, so that a broker in a restart loop gets no groups.
	handOverAfter = 5 * time.Second
	// handOverInterval is how often the handover is repeated for the same brokers, to move groups that were rebalancing.
	handOverInterval = time.Minute
)

// Balancer moves the groups of one broker. It is safe for concurrent use.
type Balancer struct {
	brokers    *cluster.Registry
	groups     *group.Coordinator
	lifelines  *lifeline.Set
	logger     *slog.Logger
	handedOver recentGroups
}

// New returns a balancer, which does nothing before RunHandovers and RunAdoptions.
func New(brokers *cluster.Registry, groups *group.Coordinator, lifelines *lifeline.Set, logger *slog.Logger) *Balancer {
	return &Balancer{brokers: brokers, groups: groups, lifelines: lifelines, logger: logger}
}

// HasHandedOver reports whether this broker has recently handed a group over, or has tried to.
func (b *Balancer) HasHandedOver(groupID string) bool { return b.handedOver.has(groupID) }

// RunHandovers gives brokers that join their share of this broker's groups, until ctx ends.
func (b *Balancer) RunHandovers(ctx context.Context) {
	var lastPass time.Time
	for sleep.For(ctx, time.Second) == nil {
		changed := b.brokers.Membership().Since
		isDue := !lastPass.After(changed) || time.Since(lastPass) >= handOverInterval
		if !isDue || time.Since(changed) < handOverAfter {
			continue
		}
		lastPass = time.Now()
		if err := b.HandOver(ctx); err != nil && ctx.Err() == nil {
			b.logger.Warn("kafka: cannot hand consumer groups over to other brokers; retrying", "error", err)
		}
	}
}

// HandOver makes one pass over this broker's groups. It stops moving them if the set of brokers changes.
func (b *Balancer) HandOver(ctx context.Context) error {
	if !b.brokers.HasOthers(ctx) {
		return nil
	}
	version := b.brokers.Membership().Version
	successorOf := b.brokers.Successors(ctx)
	unreachable := b.unreachableBehindLoadBalancer(ctx)
	return b.groups.HandOver(ctx, func(id string) (group.Successor, bool) {
		to := successorOf(id)
		if to == nil || unreachable[to.ID] || b.brokers.Membership().Version != version {
			return group.Successor{}, false
		}
		// The group is recorded before it moves. A request that found it gone and unrecorded would not be forwarded.
		b.handedOver.add(id)
		return group.Successor{BrokerID: to.ID, BrokerEpoch: to.Epoch}, true
	})
}

// unreachableBehindLoadBalancer checks the brokers that share an address with this one, and is true for the IDs of those that fail.
// Their groups would be served only on the connections that happen to lead to them.
func (b *Balancer) unreachableBehindLoadBalancer(ctx context.Context) map[int32]bool {
	unreachable := map[int32]bool{}
	for _, to := range b.brokers.SharingAnAddress() {
		if to.PeerAddr != "" {
			unreachable[to.ID] = b.lifelines.Check(ctx, &to) != nil
		}
	}
	return unreachable
}
