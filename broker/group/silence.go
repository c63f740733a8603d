package group

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
)

// A member's silence is the time since a coordinator last heard from the member.
//
// A new coordinator cannot know when a member last sent a heartbeat, and so would give each member a full session timeout. If coordinators
// changed more often than once per timeout, a dead member would never be removed. Each coordinator therefore stores the silence of such
// members, with a timestamp, and the next coordinator waits only for the rest of the session.

const (
	// firstSilence is how long a new coordinator waits before first storing silence. Clients send their first heartbeat sooner, so a
	// healthy group causes no write.
	firstSilence = 5 * time.Second
	// missedHeartbeatAfter is a little more than the heartbeat interval of most classic members.
	missedHeartbeatAfter = 4 * time.Second
	// silenceInterval is how often the silence is stored after the first time.
	silenceInterval = 2 * time.Second
	// resignSilenceTimeout limits how long Resign waits for silence to be stored, which leaves most of the time for offset commits.
	resignSilenceTimeout = 250 * time.Millisecond
	// maxUnservedSilence caps the time that silenceOnLoad adds. The cap covers the time until a group without live members is adopted, plus
	// the age of the stored value.
	maxUnservedSilence = 10 * time.Second
)

// silenceOnLoad returns a member's stored silence plus the time since the write, during which the group may have had no coordinator.
//
// A live member may have had no coordinator to send heartbeats to, and the clocks of two brokers may differ. The added time is therefore
// limited to a part of the session, and the member keeps enough time to find this coordinator. For example, with a session of 45 s, a
// silence of 20 s that was stored a minute ago becomes 30 s. A member that was stored without silence gets a full session.
func silenceOnLoad(stored time.Duration, storedAtMs int64, session time.Duration, now time.Time) time.Duration {
	if stored == 0 || storedAtMs == 0 {
		return stored
	}
	unserved := min(now.Sub(time.UnixMilli(storedAtMs)), maxUnservedSilence, session/4, session-stored-firstSilence)
	return stored + max(unserved, 0)
}

// unheardTimeout returns the timeout of a member that this coordinator has loaded, and has not heard from.
//
// The former coordinator may have been fenced while it was running, and may respond to the member's heartbeats until its own broker
// session ends. The member then needs one more heartbeat to find this coordinator. Removing the member earlier would give its
// partitions a second owner.
func (t *term) unheardTimeout(timeout time.Duration) time.Duration {
	brokerSession := time.Duration(t.plane.Settings().BrokerSessionMs) * time.Millisecond
	return max(timeout, brokerSession+firstSilence)
}

// resumeSession starts the session of a classic member that was loaded. The session is shortened by the member's silence. silenceDue
// schedules the next write of the silence, which comes sooner if the stored state already has a silent member (silenceStored).
func (g *group) resumeSession(m *member, silent time.Duration) {
	now := g.term.now()
	m.unheard = true
	m.silentSince = now.Add(-silent)
	m.deadline = m.silentSince.Add(g.term.unheardTimeout(m.session))
	g.silenceStored = g.silenceStored || silent > 0
	g.silenceDue = now.Add(firstSilence)
	if g.silenceStored {
		g.silenceDue = now.Add(silenceInterval)
	}
	g.scheduleCheck(earliest(m.deadline, g.silenceDue))
}

// silenceToStore returns the silence to store for a classic member. The result is zero once this coordinator has heard from the member,
// because later heartbeats would not correct the stored value. A coordinator that is shutting down (resigning) accepts no more heartbeats,
// and so stores the actual silence.
func (g *group) silenceToStore(m *member) time.Duration {
	now := g.term.now()
	switch {
	case m.unheard:
		return now.Sub(m.silentSince)
	case g.term.resigning && g.phase == stable:
		return m.silence(now)
	}
	return 0
}

// silence returns how much of its session timeout a member of a stable group has used.
func (m *member) silence(now time.Time) time.Duration { return m.session - m.deadline.Sub(now) }

func (c *consumerGroup) silence(m *consumerMember, now time.Time) time.Duration {
	return c.sessionOf(m) - m.deadline.Sub(now)
}

// hasSilentMember reports whether a member has probably died: the member has missed heartbeats, and used a quarter of the session. A
// classic group is checked only while stable. A group with such a member is not handed over to another broker, which would restart the
// member's session timeout.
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

// hasOutdatedSilence reports whether the stored silence of a member is outdated. A coordinator that shuts down (Resign) stores such a
// group, so that the next coordinator continues the member's session timeout instead of starting anew.
func (g *group) hasOutdatedSilence(now time.Time) bool {
	if c := g.consumer; c != nil {
		for _, m := range c.members {
			if c.hasMissedHeartbeat(m, now) {
				return true
			}
		}
		return false
	}
	for _, m := range g.members {
		if g.phase == stable && (m.unheard || m.silence(now) >= missedHeartbeatAfter) {
			return true
		}
	}
	// All members are alive, but the stored state still has a silent member.
	return g.silenceStored && g.phase == stable
}

// hasMissedHeartbeat reports whether a member's heartbeat is at least a second late, or this coordinator has not heard from the member yet.
func (c *consumerGroup) hasMissedHeartbeat(m *consumerMember, now time.Time) bool {
	return m.unheard || c.silence(m, now) >= c.group.timing.HeartbeatInterval+time.Second
}

// storeSilences stores the groups whose stored silence is outdated, usually because a member has missed heartbeats. The next coordinator
// then continues the session timeouts instead of restarting them. Resign calls storeSilences when the broker is about to shut down. The
// call returns when the groups are stored, when ctx ends, or after resignSilenceTimeout.
func (t *term) storeSilences(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, resignSilenceTimeout)
	defer cancel()
	var stored []chan struct{}
	t.mu.Lock()
	t.resigning = true
	now := t.now()
	for _, g := range t.groups {
		if t.ended || !g.loaded || !g.hasOutdatedSilence(now) {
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

// saveSilentMembers queues a write of the current silence of each member that has missed a heartbeat.
func (c *consumerGroup) saveSilentMembers(now time.Time) {
	for _, m := range c.members {
		if c.hasMissedHeartbeat(m, now) {
			m.Silent = c.silence(m, now)
			m.SilentAtMs = now.UnixMilli()
			c.save(m, "")
		}
	}
}

// storeSilence stores a classic group periodically while a loaded member has not been heard from, so that the next coordinator continues
// the member's session timeout instead of restarting the timeout. Once all members have been heard from, one more write clears the stored
// silence.
func (g *group) storeSilence(now time.Time) {
	silent := false
	for _, m := range g.members {
		silent = silent || m.unheard
	}
	// In CompletingRebalance, assign stores the group together with the new assignment. That write must wait for pending offset commits, so
	// that a partition's new owner sees the last committed offset.
	if (silent || g.silenceStored) && (g.phase == stable || g.phase == preparing) {
		g.store(nil)
	}
	g.silenceStored = silent
	g.silenceDue = time.Time{}
	if silent {
		g.silenceDue = now.Add(silenceInterval)
	}
}

// memberSilenceInterval is the silenceInterval of consumer-type groups. The interval is longer, because each silent member costs a row
// write.
const memberSilenceInterval = 5 * time.Second

// awaitMembers starts to measure the silence of the members that were just loaded. Each member's session is shortened by the silence that
// earlier coordinators stored.
func (c *consumerGroup) awaitMembers() {
	now := c.group.term.now()
	c.silenceDue = now.Add(c.group.timing.HeartbeatInterval + silenceInterval) // a healthy member has sent a heartbeat by then
	for _, m := range c.members {
		m.Silent = silenceOnLoad(m.Silent, m.SilentAtMs, c.sessionOf(m), now)
		m.SilentAtMs = now.UnixMilli()
		m.unheard = true
		m.silentSince = now.Add(-m.Silent)
		c.startSession(m)
	}
}

// storeSilence stores the silence of the loaded members that have not been heard from, unless earlier changes are still queued. While such
// members remain, silenceDue schedules the next call.
func (c *consumerGroup) storeSilence(now time.Time) {
	c.silenceDue = time.Time{}
	busy := len(c.group.writes.changes) > 0
	for _, m := range c.members {
		if !m.unheard {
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
