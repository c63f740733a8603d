package group

import "time"

// A new coordinator cannot know when a member was last heard from, so it gives each a whole session. If coordinators changed
// more often than that, a dead member would never be removed. So each coordinator stores how long a member has been silent,
// and the next one waits only for the rest of the session.

const (
	// firstSilence is longer than clients take for their first heartbeat, so a healthy group is not stored for this.
	firstSilence = 5 * time.Second
	// silenceInterval is how often the silence is stored after that.
	silenceInterval = 2 * time.Second
)

// resumeSession starts the session of a member from a stored state.
func (g *group) resumeSession(m *member, silent time.Duration) {
	now := g.term.now()
	m.silentSince, m.deadline = now.Add(-silent), now.Add(m.session-silent)
	g.silenceStored = g.silenceStored || silent > 0
	g.silenceDue = now.Add(firstSilence)
	if g.silenceStored {
		g.silenceDue = now.Add(silenceInterval)
	}
	g.scheduleCheck(earliest(m.deadline, g.silenceDue))
}

// silence is zero once this coordinator has heard from the member.
func (m *member) silence(now time.Time) time.Duration {
	if m.silentSince.IsZero() {
		return 0
	}
	return now.Sub(m.silentSince)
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
	g.silenceStored, g.silenceDue = silent, time.Time{}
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
		m.silentSince = now.Add(-m.Silent)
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
			c.save(m, "")
		}
	}
}
