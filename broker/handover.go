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
		if time.Since(changed) < handOverAfter || (checked.After(changed) && time.Since(checked) < handOverInterval) {
			continue
		}
		checked = time.Now()
		if err := b.handOverGroups(ctx); err != nil && ctx.Err() == nil {
			b.logger.Warn("kafka: cannot hand consumer groups over to other brokers; retrying", "error", err)
		}
	}
}

// adoptOrphanedGroups loads the groups that no request loads because all their members have died, so that their sessions
// end and their offsets expire.
func (b *Broker) adoptOrphanedGroups(ctx context.Context) {
	schedule := adoptSchedule{searched: time.Now()}
	hadOthers := false
	for sleep.For(ctx, time.Second) == nil {
		if !b.brokers.InService() {
			continue
		}
		hadOthers = hadOthers || b.hasOtherBrokers(ctx)
		if hadOthers {
			schedule.noteChange(b.brokers.Membership().Since)
		}
		if !schedule.startSearch(time.Now()) {
			continue
		}
		if err := b.groups.Adopt(ctx, b.brokers.Alive); err != nil && ctx.Err() == nil {
			b.logger.Warn("kafka: cannot adopt consumer groups without a coordinator; retrying", "error", err)
		}
	}
}

// adoptSchedule times the searches for orphaned groups. One follows adoptAfter behind a change of the brokers, even if they have
// changed again meanwhile. The interval then doubles, because during a rollout a group changes its coordinator again within a minute.
type adoptSchedule struct {
	searched time.Time
	changed  time.Time // the latest change; zero before the first
	due      time.Time // the search that follows a change; zero if there is none
}

func (s *adoptSchedule) noteChange(at time.Time) {
	if at.Equal(s.changed) {
		return
	}
	s.changed = at
	if s.due.IsZero() {
		s.due = at.Add(adoptAfter)
	}
}

// startSearch reports whether a search is due, and takes it as done.
func (s *adoptSchedule) startSearch(now time.Time) bool {
	unchanged := now.Sub(s.changed)
	if (s.due.IsZero() && now.Sub(s.searched) < min(unchanged/2, adoptInterval)) || now.Before(s.due) {
		return false
	}
	s.searched = now
	s.due = time.Time{}
	if unchanged < adoptAfter {
		s.due = s.changed.Add(adoptAfter)
	}
	return true
}

// handOverGroups makes one pass over this broker's groups. It stops moving them if the set of brokers changes.
func (b *Broker) handOverGroups(ctx context.Context) error {
	if !b.hasOtherBrokers(ctx) {
		return nil
	}
	version := b.brokers.Membership().Version
	successorOf := b.brokers.Successors(ctx)
	unreachable := b.unreachableBehindBalancer(ctx)
	return b.groups.HandOver(ctx, func(id string) (group.Successor, bool) {
		to := successorOf(id)
		if to == nil || unreachable[to.ID] || b.brokers.Membership().Version != version {
			return group.Successor{}, false
		}
		b.handedOver.add(id) // before any request can find the group gone
		return group.Successor{BrokerID: to.ID, BrokerEpoch: to.Epoch}, true
	})
}
