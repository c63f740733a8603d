package group

import (
	"container/heap"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
)

// groupTimer holds the latest time at which a group's deadlines must next be checked. A heartbeat moves only the member's deadline and not
// the timer, which saves a heap operation. The timer then fires early, and finds nothing due.
type groupTimer struct {
	at    time.Time
	index int // the position in the timerHeap, or -1
}

// timerHeap is a min-heap of groups by their timers.
type timerHeap []*group

func (a timerHeap) Len() int           { return len(a) }
func (a timerHeap) Less(i, j int) bool { return a[i].timer.at.Before(a[j].timer.at) }
func (a timerHeap) Swap(i, j int) {
	a[i], a[j] = a[j], a[i]
	a[i].timer.index = i
	a[j].timer.index = j
}

// Push implements heap.Interface.
func (a *timerHeap) Push(x any) {
	g := x.(*group)
	g.timer.index = len(*a)
	*a = append(*a, g)
}

// Pop implements heap.Interface.
func (a *timerHeap) Pop() any {
	last := len(*a) - 1
	g := (*a)[last]
	(*a)[last] = nil
	*a = (*a)[:last]
	g.timer.index = -1
	return g
}

func (a *timerHeap) remove(g *group) {
	if g.timer.index >= 0 {
		heap.Remove(a, g.timer.index)
	}
}

// scheduleCheck makes the group's timer fire no later than at.
func (g *group) scheduleCheck(at time.Time) {
	t := g.term
	switch {
	case g.timer.index < 0:
		g.timer.at = at
		heap.Push(&t.timers, g)
	case at.Before(g.timer.at):
		g.timer.at = at
		heap.Fix(&t.timers, g.timer.index)
	default:
		return
	}
	if g.timer.index == 0 {
		// The group's timer is now the earliest, so runTimers must reset its clock.
		wake.One(t.deadlineChanged)
	}
}

// runTimers checks the groups whose timers fire, until the term ends.
func (t *term) runTimers() {
	timer := t.config.Clock.NewTimer(t.expireDue())
	defer timer.Stop()
	for {
		select {
		case <-timer.Chan():
		case <-t.deadlineChanged:
		case <-t.ctx.Done():
			return
		}
		timer.Reset(t.expireDue())
	}
}

// expireDue handles all timers that are due, and returns the time until the next timer.
func (t *term) expireDue() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.timers) > 0 {
		now := t.now()
		g := t.timers[0]
		if g.timer.at.After(now) {
			return g.timer.at.Sub(now)
		}
		g.expire(now)
		if !g.dropped {
			g.timer.at = now.Add(max(g.nextDeadline().Sub(now), time.Millisecond))
			heap.Fix(&t.timers, g.timer.index)
		}
	}
	return time.Hour
}

// idleTimeout is how long an empty group stays in memory without requests.
const idleTimeout = 5 * time.Minute

// nextDeadline returns the earliest deadline in the group.
func (g *group) nextDeadline() time.Time {
	// An empty group is unloaded idleTimeout after its last request. For any other group, idleTimeout only bounds the result.
	next := g.used.Add(idleTimeout)
	if g.phase != empty {
		next = g.term.now().Add(idleTimeout)
	}
	if g.consumer != nil {
		next = g.consumer.nextDeadline(next)
	}
	for _, m := range g.members {
		next = earliest(next, m.deadline)
	}
	for _, until := range g.pending {
		next = earliest(next, until)
	}
	for _, at := range []time.Time{g.joinDeadline, g.syncDeadline, g.silenceDue} {
		if !at.IsZero() {
			next = earliest(next, at)
		}
	}
	return next
}

// expire handles the group's deadlines that have passed: pending member ids, member sessions, the join and sync phases of a rebalance, the
// next write of the members' silence, and the idle timeout of an empty group.
func (g *group) expire(now time.Time) {
	for id, until := range g.pending {
		if !until.After(now) {
			delete(g.pending, id)
		}
	}
	if g.consumer != nil {
		g.consumer.expire(now)
	}
	silent := 0
	for _, m := range g.members {
		switch {
		case m.deadline.After(now):
		case !m.isNew && (m.join != nil || m.sync != nil): // the member waits for other members, and cannot send heartbeats
			m.deadline = now.Add(m.session)
		default:
			g.log().Info("kafka: removed a consumer group member whose session timed out", "member", m.id, "session_timeout", m.session)
			g.term.metrics.silent.Inc()
			g.remove(m)
			silent++
		}
	}
	if silent > 0 {
		g.rebalanceAfterRemoval("member sessions timed out")
	}
	g.tryEndJoin()
	if due(g.joinDeadline, now) {
		g.joinTimedOut(now)
	}
	if due(g.syncDeadline, now) {
		g.syncTimedOut()
	}
	if due(g.silenceDue, now) {
		g.storeSilence(now)
	}
	if g.phase == empty && len(g.pending) == 0 && !g.used.Add(idleTimeout).After(now) {
		g.unloadIdle(now)
	}
}

// unloadIdle removes an empty group from memory. If the group's last write failed, unloadIdle retries the write instead, because the stored
// row may still count members, which would keep the group's offsets from expiring.
func (g *group) unloadIdle(now time.Time) {
	g.used = now
	if g.writes.failed {
		g.store(nil)
	} else if !g.writes.running {
		g.drop(0) // nothing is parked
	}
}

// due reports whether a deadline has passed. The zero time means that there is no deadline.
func due(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
