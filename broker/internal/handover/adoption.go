package handover

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// adoptAfter is how long live members get to find their new coordinator after the set of brokers has changed. Groups
	// that are still without one are orphaned.
	adoptAfter = 4 * time.Second
	// adoptInterval is the longest time between two searches for orphaned groups.
	adoptInterval = time.Minute
)

// RunAdoptions loads the groups that no request loads because all their members have died, so that their sessions end and their
// offsets expire. It returns when ctx ends.
func (b *Balancer) RunAdoptions(ctx context.Context) {
	schedule := adoptSchedule{searched: time.Now()}
	hadOthers := false
	for sleep.For(ctx, time.Second) == nil {
		if !b.brokers.InService() {
			continue
		}
		hadOthers = hadOthers || b.brokers.HasOthers(ctx)
		if hadOthers {
			schedule.recordChange(b.brokers.Membership().Since)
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
	searched time.Time // the latest search
	changed  time.Time // the latest change of the brokers; zero before the first
	due      time.Time // the search that follows a change; zero if there is none
}

// recordChange takes the time of the latest change of the brokers. It may be called repeatedly with the same time.
func (s *adoptSchedule) recordChange(at time.Time) {
	if at.Equal(s.changed) {
		return
	}
	s.changed = at
	if s.due.IsZero() {
		s.due = at.Add(adoptAfter)
	}
}

// startSearch reports whether a search is due, and if so records it as done.
func (s *adoptSchedule) startSearch(now time.Time) bool {
	unchangedFor := now.Sub(s.changed)
	searchedRecently := now.Sub(s.searched) < min(unchangedFor/2, adoptInterval)
	if (s.due.IsZero() && searchedRecently) || now.Before(s.due) {
		return false
	}
	s.searched = now
	s.due = time.Time{}
	if unchangedFor < adoptAfter {
		s.due = s.changed.Add(adoptAfter)
	}
	return true
}
