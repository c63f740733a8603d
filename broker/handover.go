package broker

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/internal/sleep"
)

const (
	// handOverAfter is how long the set of brokers must be unchanged, so that a broker in a restart loop gets no groups.
	handOverAfter = 5 * time.Second
	// handOverInterval is how often the handover is repeated for the same brokers, to move groups that were rebalancing.
	handOverInterval = time.Minute
	// adoptAfter is how long live members get to find their new coordinator after the set of brokers has changed. Groups
	// that are still without one are orphaned.
	adoptAfter = 4 * time.Second
	// adoptInterval is the longest time between two searches for orphaned groups.
	adoptInterval = time.Minute
)

// balanceGroups gives brokers that join their share of this one's groups, until ctx ends.
func (b *Broker) balanceGroups(ctx context.Context) {
	var checked time.Time
	for sleep.For(ctx, time.Second) == nil {
		changed := b.brokers.Membership().Since
		if time.Since(changed) < handOverAfter || checked.After(changed) && time.Since(checked) < handOverInterval {
			continue
		}
		checked = time.Now()
		if err := b.handOverGroups(ctx); err != nil && ctx.Err() == nil {
			b.logger.Warn("kafka: cannot hand consumer groups over to other brokers; retrying", "error", err)
		}
	}
}

// adoptOrphanedGroups loads the groups that no request loads because all their members have died, so that their sessions
// end and their offsets expire. After the set of brokers changes, the interval starts short and doubles, because during a
// rollout a group changes its coordinator again within a minute.
func (b *Broker) adoptOrphanedGroups(ctx context.Context) {
	checked, hadOthers := time.Now(), false
	for sleep.For(ctx, time.Second) == nil {
		if !b.brokers.InService() {
			continue
		}
		hadOthers = hadOthers || b.hasOtherBrokers(ctx)
		interval := adoptInterval
		if unchanged := time.Since(b.brokers.Membership().Since); hadOthers && unchanged >= adoptAfter {
			interval = min(unchanged/2, adoptInterval)
		}
		if time.Since(checked) < interval {
			continue
		}
		checked = time.Now()
		if err := b.groups.Adopt(ctx, b.brokers.Alive); err != nil && ctx.Err() == nil {
			b.logger.Warn("kafka: cannot adopt consumer groups without a coordinator; retrying", "error", err)
		}
	}
}

// handOverGroups makes one pass over this broker's groups. It stops moving them if the set of brokers changes.
func (b *Broker) handOverGroups(ctx context.Context) error {
	if !b.hasOtherBrokers(ctx) {
		return nil
	}
	version, successorOf := b.brokers.Membership().Version, b.brokers.Successors(ctx)
	return b.groups.HandOver(ctx, func(id string) (group.Successor, bool) {
		to := successorOf(id)
		if to == nil || b.brokers.Membership().Version != version {
			return group.Successor{}, false
		}
		return group.Successor{BrokerID: to.ID, BrokerEpoch: to.Epoch}, true
	})
}
