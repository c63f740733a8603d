package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// rebalance starts the join phase, in which all members must rejoin. The phase ends when all members have rejoined, or when the longest
// rebalance timeout among the members expires. The group then continues without the missing members.
func (g *group) rebalance(reason string) {
	g.log().Info("kafka: consumer group is rebalancing", "generation", g.generation, "members", len(g.members), "reason", reason)
	for _, m := range g.members {
		g.completeSync(m, syncError(kerr.RebalanceInProgress.Code))
	}
	now := g.term.now()
	g.initial = g.phase == empty
	g.phase = preparing
	g.syncDeadline = time.Time{}
	// The first rebalance of an empty group waits for further members (group.initial.rebalance.delay.ms).
	if g.initial {
		delay := g.term.config.InitialRebalanceDelay
		// Each new member (newcomer) extends the delay, up to initialUntil.
		g.initialUntil = now.Add(max(g.rebalanceTimeout(), delay))
		g.newcomer = false
		if delay == 0 {
			g.endJoin()
			return
		}
		g.waitForJoins(now.Add(delay))
		return
	}
	g.waitForJoins(now.Add(g.rebalanceTimeout()))
	g.tryEndJoin()
}

func (g *group) waitForJoins(until time.Time) {
	g.joinDeadline = until
	g.scheduleCheck(until)
}

// rebalanceOr begins a rebalance, or ends the join phase of the current rebalance if all members have now joined.
func (g *group) rebalanceOr(reason string) {
	if g.phase == preparing {
		g.tryEndJoin()
	} else {
		g.rebalance(reason)
	}
}

// rebalanceAfterRemoval starts or continues a rebalance after members were removed. If other members have yet to join, the group is stored,
// because the next coordinator would otherwise wait for the removed members.
func (g *group) rebalanceAfterRemoval(reason string) {
	if g.phase == empty {
		return
	}
	g.rebalanceOr(reason)
	if g.phase == preparing && g.persisted {
		g.store(nil)
	}
}

// tryEndJoin ends the join phase if all known members have joined. The first rebalance of an empty group lasts its full delay,
// because the number of members is unknown.
func (g *group) tryEndJoin() {
	if g.phase == preparing && !g.initial && g.joined == len(g.members) && len(g.pending) == 0 {
		g.endJoin()
	}
}

// joinTimedOut ends the join phase. A group that was empty gets more time while new members keep arriving.
func (g *group) joinTimedOut(now time.Time) {
	if g.initial && g.newcomer && now.Before(g.initialUntil) {
		g.newcomer = false
		g.waitForJoins(earliest(now.Add(g.term.config.InitialRebalanceDelay), g.initialUntil))
		return
	}
	g.endJoin()
}

// endJoin ends the join phase. Members that have not joined are removed, except static members, and a new generation begins.
func (g *group) endJoin() {
	g.joinDeadline = time.Time{}
	for _, m := range g.members {
		if m.join == nil && (m.instance == nil || m.outlined) { // the leader cannot assign partitions to a member without metadata
			g.log().Info("kafka: removed a consumer group member that did not rejoin within the rebalance timeout", "member", m.id)
			g.remove(m)
		}
	}
	switch {
	case len(g.members) == 0:
		g.becomeEmpty()
	case !g.electLeader(): // only static members are left, and none has joined: wait until they join or time out
		g.waitForJoins(g.term.now().Add(max(g.rebalanceTimeout(), time.Second)))
	// The generations that the stored state reserves for this coordinator are used up. reserve stores a new range, and calls endJoin again.
	case g.lastIssued >= g.reserved:
		g.reserve()
	default:
		g.beginGeneration()
	}
}

// electLeader keeps a leader that has joined, and otherwise elects the oldest member that has joined. The result is false if no member has
// joined.
func (g *group) electLeader() bool {
	if m := g.members[g.leader]; m != nil && m.join != nil {
		return true
	}
	for _, m := range g.sorted() {
		if m.join != nil {
			g.leader = m.id
			return true
		}
	}
	return false
}

// becomeEmpty moves a group whose last member has gone to the Empty state, under a new generation, and stores the group.
func (g *group) becomeEmpty() {
	g.lastIssued++
	g.phase = empty
	g.initial = false
	g.generation = g.lastIssued
	g.protocol = ""
	g.leader = ""
	g.log().Info("kafka: a consumer group is empty", "generation", g.generation)
	g.store(nil)
}

// reservedGenerations is the number of generations that a stored state lets its coordinator issue. The next coordinator starts above the
// reserved range, so that no generation is issued twice.
const reservedGenerations = 1000

// reserve stores a new range of reserved generations, and then ends the join phase. The next coordinator starts above the range, so that no
// generation is issued twice. If the write fails, the join phase lasts another second, and the write is then repeated.
func (g *group) reserve() {
	if g.reserving {
		return
	}
	g.reserving = true
	g.store(func(code int16) {
		g.reserving = false
		switch {
		case g.dropped || g.phase != preparing:
		case code != 0:
			g.waitForJoins(g.term.now().Add(time.Second))
		default:
			g.endJoin()
		}
	})
}

// A kafkajs member restarts under a new id if any broker closes a connection between the member's JoinGroup and SyncGroup. The group would
// then wait for the old member's whole session timeout. Between the two requests a kafkajs member owns no partitions, and sends SyncGroup
// immediately, so the coordinator can remove the member sooner.
const (
	kafkajsAssignor    = "RoundRobinAssigner" // the default of kafkajs; no other library uses this name
	kafkajsSyncTimeout = 8 * time.Second
)

// beginGeneration starts a new generation, and responds to all members that have joined. The leader then assigns the partitions.
func (g *group) beginGeneration() {
	g.lastIssued++
	g.protocol = g.selectProtocol()
	g.phase = completing
	g.initial = false
	g.generation = g.lastIssued
	g.assigned = false
	g.log().Info("kafka: a consumer group has a new generation",
		"generation", g.generation, "members", len(g.members), "protocol", g.protocol, "leader", g.leader)
	for _, m := range g.members {
		m.isNew = false
		m.synced = false
		// A member epoch left from the group's time as a consumer group no longer serves as the member's generation.
		m.epoch = 0
		g.renewSession(m)
		// A kafkajs member that restarts before its SyncGroup abandons its id, so remove the id sooner; see kafkajsSyncTimeout.
		if g.protocol == kafkajsAssignor && m.session > kafkajsSyncTimeout {
			m.deadline = g.term.now().Add(kafkajsSyncTimeout)
			g.scheduleCheck(m.deadline)
		}
		g.respondToJoin(m, g.joinResponse(m))
	}
	g.syncDeadline = g.term.now().Add(g.rebalanceTimeout())
	g.scheduleCheck(g.syncDeadline)
}

// syncTimedOut removes the members that joined the generation but never sent SyncGroup.
func (g *group) syncTimedOut() {
	g.syncDeadline = time.Time{}
	missing := 0
	for _, m := range g.members {
		if !m.synced {
			g.log().Info("kafka: removed a consumer group member that did not send SyncGroup in time", "member", m.id)
			g.remove(m)
			missing++
		}
	}
	if missing > 0 {
		g.rebalanceAfterRemoval("members did not send SyncGroup")
	}
}
