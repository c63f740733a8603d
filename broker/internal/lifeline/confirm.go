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
	s.pingAll(ctx, everyPong)
	s.AwaitSuspects(ctx)
}

// reachesOthers is false if other brokers than the suspect have had working lifelines, and none of them responds now. The fault is then
// more likely a firewall on this machine, which must not make this broker fence the whole cluster.
func (s *Set) reachesOthers(ctx context.Context, suspect *line) bool {
	hasOthers := false
	s.mu.Lock()
	for _, l := range s.lines {
		hasOthers = hasOthers || (l != suspect && l.isPinged && l.hasWorked)
	}
	s.mu.Unlock()
	return !hasOthers || s.pingAll(ctx, firstPong)
}

// pongsAwaited is how many pongs pingAll waits for.
type pongsAwaited bool

const everyPong, firstPong pongsAwaited = true, false

// pingAll pings the first brokers, and reports whether any of them has responded. It does not wait for a ping that is overdue.
func (s *Set) pingAll(ctx context.Context, awaited pongsAwaited) (hasPong bool) {
	// A ping that is already on its way may have been answered just before a crash, so each broker must respond to the next ping.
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
			switch {
			case l.hangUp == nil || isOverdue:
			case l.pongs < ping:
				until = latest
			default:
				hasPong = true
			}
		}
		if hasPong && awaited == firstPong {
			return time.Time{}
		}
		return until
	})
	return hasPong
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
			l.keptUntil = time.Now().Add(demandTTL)
			l.suspectLocked()
		}
	})
}
