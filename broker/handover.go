package broker

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/internal/sleep"
)

const (
	// handOverAfter is how long the brokers must have been the same, so that none gets groups while it keeps restarting.
	handOverAfter = 5 * time.Second
	// handOverInterval is how often groups are checked without a change of the brokers, for those that were rebalancing.
	handOverInterval = time.Minute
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

// handOverGroups makes one pass, which moves nothing more once the brokers change.
func (b *Broker) handOverGroups(ctx context.Context) error {
	if !b.hasOthers(ctx) {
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
