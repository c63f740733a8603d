package group

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/wake"
)

// A new coordinator cannot know when a member was last heard from, so it gives each a whole session. If coordinators changed
// more often than that, a dead member would never be removed. So each coordinator stores how long a member has been silent,
// and when. The next one waits only for the rest of the session.

const (
	// firstSilence is longer than clients take for their first heartbeat, so a healthy group is not stored for this.
	firstSilence = 5 * time.Second
	// missedHeartbeatAfter is a little more than the heartbeat interval of most classic members.
	missedHeartbeatAfter = 4 * time.Second
	// silenceInterval is how often the silence is stored after that.
	silenceInterval = 2 * time.Second
	// resignSilenceTimeout leaves most of a resignation's time to the offset commits, which matter more.
	resignSilenceTimeout = 250 * time.Millisecond
	// maxUnservedSilence covers the time until a group without live members is adopted, and the age of what was stored.
	maxUnservedSilence = 10 * time.Second
)

// silenceOnLoad adds the time since a member's silence was stored, in which its group may have had no coordinator.
//
// A live member may have had nobody to send heartbeats to, and the clocks of two brokers may differ. So only a part of the
// session can pass that way, and the member keeps the time that it needs to find this coordinator.
func silenceOnLoad(stored time.Duration, storedAtMs int64, session time.Duration, now time.Time) time.Duration {
	if stored == 0 || storedAtMs == 0 {
		return stored
	}
	unserved := min(now.Sub(time.UnixMilli(storedAtMs)), maxUnservedSilence, session/4, session-stored-firstSilence)
	return stored + max(unserved, 0)
}

// resumeSession starts the session of a member from a stored state.
func (g *group) resumeSession(m *member, silent time.Duration) {
	now := g.term.now()
	m.silentSince = now.Add(-silent)
	m.deadline = now.Add(m.session - silent)
	g.silenceStored = g.silenceStored || silent > 0
	g.silenceDue = now.Add(firstSilence)
	if g.silenceStored {
		g.silenceDue = now.Add(silenceInterval)
	}
	g.scheduleCheck(earliest(m.deadline, g.silenceDue))
}

// silenceToStore is zero once this coordinator has heard from the member, since no later heartbeat would correct the stored
// value. A coordinator that resigns takes no more heartbeats.
func (g *group) silenceToStore(m *member) time.Duration {
	now := g.term.now()
	switch {
	case !m.silentSince.IsZero():
		return now.Sub(m.silentSince)
	case g.term.resigning && g.phase == stable:
		return m.silence(now)
	}
	return 0
}

// silence is how much of its session a member of a stable group has used.
func (m *member) silence(now time.Time) time.Duration { return m.session - m.deadline.Sub(now) }

func (c *consumerGroup) silence(m *consumerMember, now time.Time) time.Duration {
	return c.sessionOf(m) - m.deadline.Sub(now)
}

// hasSilentMember reports whether a member has probably died: it has missed heartbeats, and used a quarter of its session.
func (g *group) hasSilentMember(now time.Time) bool {
	if c := g.consumer; c != nil {
		for _, m := range c.members {
			if c.silence(m, now) >= max(c.sessionOf(m)/4, g.timing.HeartbeatInterval+silenceInterval) {
				return true
			}
		}
		return false
	}
	for _, m := range g.members {
		if g.phase == stable && m.silence(now) >= max(m.session/4, firstSilence) {
			return true
		}
	}
	return false
}

// hasSilenceToPassOn reports whether a coordinator that resigns knows more of a member's silence than is stored.
func (g *group) hasSilenceToPassOn(now time.Time) bool {
	if c := g.consumer; c != nil {
		for _, m := range c.members {
			if c.hasMissedHeartbeat(m, now) {
				return true
			}
		}
		return false
	}
	for _, m := range g.members {
		if g.phase == stable && (!m.silentSince.IsZero() || m.silence(now) >= missedHeartbeatAfter) {
			return true
		}
	}
	return g.silenceStored && g.phase == stable
}

func (c *consumerGroup) hasMissedHeartbeat(m *consumerMember, now time.Time) bool {
	return !m.silentSince.IsZero() || c.silence(m, now) >= c.group.timing.HeartbeatInterval+time.Second
}

// storeSilences stores the groups with a silent member for a coordinator that resigns. It returns when they are stored, or
// ctx ends.
func (t *term) storeSilences(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resignSilenceTimeout)
	defer cancel()
	var stored []chan struct{}
	t.mu.Lock()
	t.resigning = true
	now := t.now()
	for _, g := range t.groups {
		if t.ended || !g.loaded || !g.hasSilenceToPassOn(now) {
			continue
		}
		if c := g.consumer; c != nil {
			c.saveSilentMembers(now)
		}
		done := make(chan struct{})
		g.store(func(int16) { close(done) })
		stored = append(stored, done)
	}
	t.mu.Unlock()
	for _, done := range stored {
		if wake.Wait(ctx, done) != nil {
			return
		}
	}
}

func (c *consumerGroup) saveSilentMembers(now time.Time) {
	for _, m := range c.members {
		if c.hasMissedHeartbeat(m, now) {
			m.Silent = c.silence(m, now)
			m.SilentAtMs = now.UnixMilli()
			c.save(m, "")
		}
	}
}

// storeSilence stores the group while a member is not heard from, and once more when all are.
func (g *group) storeSilence(now time.Time) {
	silent := false
	for _, m := range g.members {
		silent = silent || !m.silentSince.IsZero()
	}
	// A generation that is being completed is stored with its assignment, after the commits before it.
	if (silent || g.silenceStored) && (g.phase == stable || g.phase == preparing) {
		g.store(nil)
	}
	g.silenceStored = silent
	g.silenceDue = time.Time{}
	if silent {
		g.silenceDue = now.Add(silenceInterval)
	}
}

// memberSilenceInterval is longer than silenceInterval, because each silent member of a consumer-type group is a row.
const memberSilenceInterval = 5 * time.Second

// awaitMembers starts to count the silence of the members that were loaded.
func (c *consumerGroup) awaitMembers() {
	now := c.group.term.now()
	c.silenceDue = now.Add(c.group.timing.HeartbeatInterval + silenceInterval) // a healthy member has sent a heartbeat by then
	for _, m := range c.members {
		m.Silent = silenceOnLoad(m.Silent, m.SilentAtMs, c.sessionOf(m), now)
		m.SilentAtMs = now.UnixMilli()
		m.silentSince = now.Add(-m.Silent)
		c.startSession(m)
	}
}

// storeSilence stores the members that are not heard from, unless earlier changes still wait.
func (c *consumerGroup) storeSilence(now time.Time) {
	c.silenceDue = time.Time{}
	busy := len(c.group.writes.changes) > 0
	for _, m := range c.members {
		if m.silentSince.IsZero() {
			continue
		}
		c.silenceDue = now.Add(memberSilenceInterval)
		if !busy {
			m.Silent = now.Sub(m.silentSince)
			m.SilentAtMs = now.UnixMilli()
			c.save(m, "")
		}
	}
}
