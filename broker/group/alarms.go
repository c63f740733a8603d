package group

import (
	"container/heap"
	"time"

	"github.com/cpnode/cpnode/internal/wake"
)

// alarm is the latest time at which a group must be looked at next. A heartbeat moves only its
// member's deadline: the alarm goes off as before, and finds nothing to do.
type alarm struct {
	at    time.Time
	index int // in alarms; -1: not there
}

// alarms are groups, as a heap: the one whose alarm goes off first is the first.
type alarms []*group

func (a alarms) Len() int           { return len(a) }
func (a alarms) Less(i, j int) bool { return a[i].alarm.at.Before(a[j].alarm.at) }
func (a alarms) Swap(i, j int) {
	a[i], a[j] = a[j], a[i]
	a[i].alarm.index, a[j].alarm.index = i, j
}

// Push is for package heap alone, as is Pop.
func (a *alarms) Push(x any) {
	g := x.(*group)
	g.alarm.index = len(*a)
	*a = append(*a, g)
}

// Pop is the opposite of Push.
func (a *alarms) Pop() any {
	last := len(*a) - 1
	g := (*a)[last]
	(*a)[last], *a = nil, (*a)[:last]
	g.alarm.index = -1
	return g
}

func (a *alarms) remove(g *group) {
	if g.alarm.index >= 0 {
		heap.Remove(a, g.alarm.index)
	}
}

// by sets the alarm of a group, unless it goes off earlier anyway.
func (g *group) by(at time.Time) {
	t := g.term
	switch {
	case g.alarm.index < 0:
		g.alarm.at = at
		heap.Push(&t.alarms, g)
	case at.Before(g.alarm.at):
		g.alarm.at = at
		heap.Fix(&t.alarms, g.alarm.index)
	default:
		return
	}
	if g.alarm.index == 0 {
		wake.One(t.sooner)
	}
}

// watch looks at groups whose alarms go off, until the term ends.
func (t *term) watch() {
	timer := t.config.Clock.NewTimer(t.look())
	defer timer.Stop()
	for {
		select {
		case <-timer.Chan():
		case <-t.sooner:
		case <-t.ctx.Done():
			return
		}
		timer.Reset(t.look())
	}
}

// look deals with all that is due, and returns the time until the next alarm.
func (t *term) look() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.alarms) > 0 {
		g, now := t.alarms[0], t.now()
		if g.alarm.at.After(now) {
			return g.alarm.at.Sub(now)
		}
		g.expire(now)
		if !g.gone {
			g.alarm.at = now.Add(max(g.next().Sub(now), time.Millisecond))
			heap.Fix(&t.alarms, g.alarm.index)
		}
	}
	return time.Hour
}

// idle is after what time an empty group that nobody asks for is forgotten here.
const idle = 5 * time.Minute

// next is when something in the group is due.
func (g *group) next() time.Time {
	next := g.used.Add(idle)
	if g.phase != empty {
		next = g.term.now().Add(idle)
	}
	if g.consumer != nil {
		next = g.consumer.next(next)
	}
	for _, m := range g.members {
		next = earliest(next, m.deadline)
	}
	for _, until := range g.pending {
		next = earliest(next, until)
	}
	for _, at := range []time.Time{g.joinBy, g.syncBy, g.silenceDue} {
		if !at.IsZero() {
			next = earliest(next, at)
		}
	}
	return next
}

// expire deals with what is due in the group.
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
		case !m.isNew && (m.join != nil || m.sync != nil): // it is others who keep it waiting
			m.deadline = now.Add(m.session)
		default:
			g.log().Info("kafka: removed a consumer group member whose session timed out", "member", m.id, "session_timeout", m.session)
			g.term.metrics.silent.Inc()
			g.remove(m)
			silent++
		}
	}
	if silent > 0 {
		g.lost("member sessions timed out")
	}
	g.tryEndJoin()
	if due(g.joinBy, now) {
		g.joinTimedOut(now)
	}
	if due(g.syncBy, now) {
		g.syncTimedOut()
	}
	if due(g.silenceDue, now) {
		g.storeSilence(now)
	}
	if g.phase == empty && len(g.pending) == 0 && !g.used.Add(idle).After(now) {
		g.rest(now)
	}
}

// rest forgets an empty group. If its state is not stored yet, it tries that again first.
func (g *group) rest(now time.Time) {
	g.used = now
	if g.storing.failed {
		g.store(nil)
	} else if !g.storing.running {
		g.drop(0) // nothing is parked
	}
}

func due(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
