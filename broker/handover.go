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
	// adoptAfter a change of the brokers, live members have found their new coordinator, and the other groups are adopted.
	adoptAfter = 4 * time.Second
	// adoptInterval is the longest time between two searches for such groups.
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

// adopt loads the groups that no request loads because their members have all died, so that their sessions end and their
// offsets expire. The intervals double after a change of the brokers: during a rollout, a group moves on within a minute.
func (b *Broker) adopt(ctx context.Context) {
	checked, hadOthers := time.Now(), false
	for sleep.For(ctx, time.Second) == nil {
		if !b.brokers.InService() {
			continue
		}
		hadOthers = hadOthers || b.hasOthers(ctx)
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
