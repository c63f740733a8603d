package lifeline

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/base/wake"
)

// pongWait bounds how long requests wait for one ping. A frozen broker therefore delays only the requests of that moment.
const pongWait = 100 * time.Millisecond

// Confirm waits until the brokers in service include none that had crashed before the call. The wait is short and bounded, so a broker
// that is silent, or that cannot be fenced, may remain.
func (s *Set) Confirm(ctx context.Context) {
	// A ping that is already on its way may have been answered just before the crash, so each broker must respond to the next ping.
	wanted := map[*line]uint64{}
	s.mu.Lock()
	for _, l := range s.lines {
		if l.isPinged && l.hangUp != nil {
			wanted[l] = l.pings + 1
			wake.One(l.pingWanted)
		}
	}
	s.mu.Unlock()
	latest := time.Now().Add(pongWait)
	s.await(ctx, func() (until time.Time) {
		for l, ping := range wanted {
			isOverdue := l.pongs < l.pings && time.Since(l.pingedAt) >= pongWait
			if l.hangUp != nil && l.pongs < ping && !isOverdue {
				return latest
			}
		}
		return time.Time{}
	})
	s.AwaitSuspects(ctx)
}

// AwaitSuspects waits until each broker that may have crashed has responded or is out of service, but for at most fenceWait.
func (s *Set) AwaitSuspects(ctx context.Context) {
	latest := time.Now().Add(fenceWait)
	s.await(ctx, func() (until time.Time) {
		for _, l := range s.lines {
			if end := l.suspicionEndLocked(); end.After(until) {
				until = end
			}
		}
		if until.After(latest) {
			return latest
		}
		return until
	})
}

// suspicionEndLocked returns the time until which requests wait for the broker. It is long past unless the broker is suspected.
func (l *line) suspicionEndLocked() time.Time {
	if l.wasRefused {
		return l.suspectedAt.Add(fenceWait)
	}
	return l.suspectedAt.Add(suspectWait)
}

// suspect handles a monitor's notice that the broker with an epoch may have crashed. This broker then dials that broker too, unless it
// already has a lifeline of its own.
func (s *Set) suspect(epoch int64) {
	all, _ := s.cluster.Registered()
	at := slices.IndexFunc(all, func(b cluster.Broker) bool { return b.Epoch == epoch })
	if at < 0 || all[at].PeerKey == s.ownKey {
		return
	}
	s.update(func() {
		if s.lines[epoch] == nil {
			l := s.lineToLocked(&all[at], 0)
			l.demandedAt = time.Now()
			l.suspectLocked()
		}
	})
}
