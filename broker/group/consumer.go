package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/broker/group/internal/task"
	"github.com/cpnode/cpnode/ops"
)

// The states that only consumer-type groups have.
const (
	assigning   phase = "Assigning"   // the target assignment for the group epoch is not computed yet
	reconciling phase = "Reconciling" // members are converging on the target assignment
)

// consumerGroup is the state of a consumer-type group: a consumer group (KIP-848), a share group or a streams group. While a group has this
// state, the classic members, generation and leader are unused, and the phase only indicates whether there are members.
type consumerGroup struct {
	group *group
	share bool // set for a share group; see share.go
	// streams is set only for a streams group; see streams.go.
	streams *streamsGroup
	// epoch is the group epoch. The epoch increases with each change of the members, their subscriptions or the subscribed topics.
	epoch   int32
	members map[string]*consumerMember
	static  map[string]*consumerMember // by instance id
	owners  map[ops.LogRef]*consumerMember

	topics   map[string]int      // the number of members that subscribe to each topic by name
	patterns map[string]*pattern // by expression
	classic  int                 // the number of members that use the classic protocol

	targeting targeting
	unmatched []string // changed topics that have not yet been matched against the regular expressions
	matching  bool

	silenceDue time.Time // when storeSilence runs next; zero if every member has sent a heartbeat
}

// consumerMember is a member of a consumer-type group. The member may use either protocol.
type consumerMember struct {
	memberRow
	number         uint64 // in order of joining
	deadline       time.Time
	unheard        bool      // the member was loaded, and this coordinator has had no request yet
	silentSince    time.Time // when the silence of an unheard member began; see silence.go
	revokeDeadline time.Time // zero unless the member was told to revoke partitions
	// committed is the time of the member's last offset commit.
	committed time.Time

	target         partition.Set
	hasTarget      bool // target was computed for the member's current subscription
	converged      bool // the member holds all of target, and nothing else
	assignmentSent bool // this coordinator has sent the member its current assignment

	unstored    *change           // the member's last change, until the change is stored
	waitingJoin *heartbeatRequest // the member's last request, if that is a join that waits for the first target

	// The remaining fields are only for a member of a streams group.
	offsets        taskOffsets
	knowsEndpoints bool // this coordinator has sent the member the group's endpoints
}

// useConsumerType converts a group without classic members to the consumer type, starting at the given group epoch.
func (g *group) useConsumerType(epoch int32) *consumerGroup {
	c := &consumerGroup{
		group:     g,
		epoch:     epoch,
		members:   map[string]*consumerMember{},
		static:    map[string]*consumerMember{},
		owners:    map[ops.LogRef]*consumerMember{},
		topics:    map[string]int{},
		patterns:  map[string]*pattern{},
		targeting: targeting{epoch: epoch},
	}
	g.consumer = c
	g.phase = empty
	g.protocolType = consumerProtocol
	g.protocol = ""
	g.joinDeadline = time.Time{}
	g.syncDeadline = time.Time{}
	g.silenceDue = time.Time{}
	// From now on, changes of topics, permissions and configs reach the group.
	g.term.follow(c)
	return c
}

// add adds a member, makes the member the owner of the partitions in the row, and starts the session. The partitions of a share group have
// no owners. compiled is the member's regular expression, and may be nil if the group already has the same expression.
func (c *consumerGroup) add(row memberRow, compiled *pattern) *consumerMember {
	c.group.term.members++
	m := &consumerMember{memberRow: row, number: c.group.term.members}
	c.indexMember(m, compiled)
	if !c.share {
		c.hold(m, m.held())
	}
	c.startSession(m)
	if len(m.Revoking) > 0 {
		// Start the timeout within which the member must confirm the revocation.
		c.awaitRelease(m)
	}
	return m
}

// setProfile replaces a member's identity and subscription. The member keeps its partitions. compiled is the new profile's regular
// expression, if any.
func (c *consumerGroup) setProfile(m *consumerMember, to profile, compiled *pattern) {
	// Keep the group's compiled expression, which unindexMember deletes if m is its only user.
	compiled = cmp.Or(c.patterns[to.Regex], compiled)
	c.unindexMember(m)
	if c.streams != nil && to.Streams.Process != m.Streams.Process { // the tasks are counted per process, so recount them
		c.free(m, m.held())
		defer c.hold(m, m.held())
	}
	m.profile = to
	c.indexMember(m, compiled)
}

// indexMember registers a member under its id and instance id, and adds the subscription to the group's totals. compiled is the member's
// regular expression, which members with the same expression share.
func (c *consumerGroup) indexMember(m *consumerMember, compiled *pattern) {
	// In a consumer-type group, the phase only indicates whether there are members.
	c.group.phase = stable
	c.members[m.ID] = m
	if m.Instance != "" {
		c.static[m.Instance] = m
	}
	if m.Regex != "" && c.patterns[m.Regex] == nil {
		c.patterns[m.Regex] = compiled
		c.group.charge(compiled.Bytes())
	}
	c.count(m, 1)
}

// unindexMember removes a member from the indexes by id and instance id, and subtracts the subscription from the group's totals. A regular
// expression is released with its last user. The member's partitions are unaffected.
func (c *consumerGroup) unindexMember(m *consumerMember) {
	c.count(m, -1)
	if p := c.patterns[m.Regex]; p != nil && p.members == 0 {
		delete(c.patterns, m.Regex)
		c.group.charge(-p.Bytes())
	}
	delete(c.static, m.Instance)
	delete(c.members, m.ID)
	if len(c.members) == 0 {
		c.group.phase = empty
	}
}

// count adds a member to the group's totals (by = 1), or subtracts the member (by = -1). The totals are the memory usage, the subscribers
// of each topic and regular expression, and the classic members with their supported protocols.
func (c *consumerGroup) count(m *consumerMember, by int) {
	c.group.charge(by * m.profile.size())
	tally(c.topics, m.Topics, by)
	if m.Regex != "" {
		c.patterns[m.Regex].members += by
	}
	if m.Classic != nil {
		c.classic += by
		tally(c.group.supported, m.Classic.Protocols, by)
	}
}

// tally adds by to the count of each name, and deletes the counts that reach zero.
func tally(counts map[string]int, names []string, by int) {
	for _, name := range names {
		if counts[name] += by; counts[name] == 0 {
			delete(counts, name)
		}
	}
}

// remove removes a member, frees its partitions, and starts a new epoch. The callback named then is called once the removal is stored.
func (c *consumerGroup) remove(m *consumerMember, then func(code int16)) {
	c.unindexMember(m)
	c.free(m, m.held())
	if c.streams != nil {
		// Release the memory of the member's changelog offsets, and invalidate the table of endpoints for interactive queries.
		c.group.charge(-m.offsets.bytes)
		c.streams.endpointChanged(m, nil)
	}
	c.bumpEpoch()
	c.group.record(&change{removed: m.ID}, then)
}

// hold makes a member the owner of partitions. In a streams group the partitions are tasks, which are also counted per process. A standby
// task may have several holders, and so has no owner.
func (c *consumerGroup) hold(m *consumerMember, partitions partition.Set) {
	for _, p := range partitions {
		if c.streams != nil {
			c.streams.countTask(m, p, 1)
		}
		if c.streams == nil || task.RoleOf(p) == task.Active {
			c.owners[p.Log()] = m
		}
	}
}

// free ends a member's ownership of partitions. In a streams group the partitions are tasks, which are also counted per process.
func (c *consumerGroup) free(m *consumerMember, partitions partition.Set) {
	for _, p := range partitions {
		if c.streams != nil {
			c.streams.countTask(m, p, -1)
		}
		delete(c.owners, p.Log())
	}
}

// isFree reports whether a member may take a partition.
func (c *consumerGroup) isFree(m *consumerMember, p partition.Partition) bool {
	if c.streams != nil {
		return c.streams.isFree(m, p)
	}
	return c.owners[p.Log()] == nil
}

// bumpEpoch starts a new group epoch, and schedules its target assignment.
func (c *consumerGroup) bumpEpoch() {
	c.epoch++
	c.retarget()
}

// renewSession restarts a member's session timeout, and clears the member's silence.
func (c *consumerGroup) renewSession(m *consumerMember) {
	m.unheard = false
	// The member has now been heard from since the latest restore.
	m.LeaderEpoch = c.group.term.clusterEpoch()
	if m.Silent > 0 { // a stored silence would make the next coordinator shorten the session
		m.Silent = 0
		c.save(m, "")
	}
	c.startSession(m)
}

// sessionOf returns a member's session timeout. A classic member requests its own timeout, and all other members get the group's timeout.
func (c *consumerGroup) sessionOf(m *consumerMember) time.Duration {
	if m.Classic != nil {
		return m.Classic.Session
	}
	return c.group.timing.SessionTimeout
}

// startSession sets a member's deadline to the session timeout minus the silence that is stored for the member. A member that was silent
// under earlier coordinators therefore gets only the rest of its session.
func (c *consumerGroup) startSession(m *consumerMember) {
	session := c.sessionOf(m)
	if m.unheard {
		session = c.group.term.unheardTimeout(session)
	}
	m.deadline = c.group.term.now().Add(session - m.Silent)
	c.group.scheduleCheck(m.deadline)
}

// nextDeadline returns the earliest deadline in the group. The candidates are the members' session and revocation timeouts, the next write
// of the members' silence, the end of a streams group's initial rebalance delay, and the next target computation. latest is an upper bound
// for the result.
func (c *consumerGroup) nextDeadline(latest time.Time) time.Time {
	for _, m := range c.members {
		latest = earliest(latest, m.deadline)
		if !m.revokeDeadline.IsZero() {
			latest = earliest(latest, m.revokeDeadline)
		}
	}
	if !c.silenceDue.IsZero() {
		latest = earliest(latest, c.silenceDue)
	}
	if c.streams != nil && c.streams.delayed {
		latest = earliest(latest, c.streams.delayEnd())
	}
	if c.targeting.wanted && !c.targeting.running {
		latest = earliest(latest, c.targeting.notBefore)
	}
	return latest
}

// expire handles the deadlines that have passed. Members whose session or revocation has timed out are removed. When due, the members'
// silence is stored, a streams group's initial rebalance delay ends, and a target computation starts.
func (c *consumerGroup) expire(now time.Time) {
	for _, m := range c.members {
		switch {
		case due(m.deadline, now):
			c.group.log().Info("kafka: removed a "+c.kind()+" group member whose session timed out", "member", m.ID)
			c.group.term.metrics.silent.Inc()
		case due(m.revokeDeadline, now):
			c.group.log().Info("kafka: removed a "+c.kind()+" group member that did not release its partitions within "+
				"the rebalance timeout",
				"member", m.ID, "rebalance_timeout", m.Rebalance)
		default:
			continue
		}
		c.remove(m, nil)
	}
	if due(c.silenceDue, now) {
		c.storeSilence(now)
	}
	if c.streams != nil {
		c.streams.endDelay(now)
	}
	c.beginTarget()
}

// state returns the group's state in Kafka's terms: Empty, Assigning, Reconciling or Stable.
func (c *consumerGroup) state() phase {
	switch {
	case len(c.members) == 0:
		return empty
	// The last target was computed for an earlier group epoch.
	case c.targeting.epoch < c.epoch:
		return assigning
	}
	for _, m := range c.members {
		// A classic member moves to a new epoch only when its partitions change.
		behind := (m.Epoch < c.epoch && m.Classic == nil) || (m.hasTarget && !m.converged && !m.Assigned.Equal(m.target))
		if len(m.Revoking) > 0 || behind {
			return reconciling
		}
	}
	return stable
}

// reportedState returns the state that is reported to clients. In Kafka, a share group has no state between Empty and Stable. A streams
// group is NotReady while a problem with its topics blocks the tasks.
func (c *consumerGroup) reportedState() phase {
	switch s := c.streams; {
	case c.share:
		return c.group.phase
	case s != nil && len(c.members) > 0 && s.layout != nil && s.layout.Problem != nil:
		return notReady
	}
	return c.state()
}

// kind returns the group's type, which is also the protocol type.
func (c *consumerGroup) kind() string {
	switch {
	case c.share:
		return ops.ShareGroupType
	case c.streams != nil:
		return ops.StreamsGroupType
	}
	return ops.ConsumerGroupType
}

// sorted returns the members, oldest first.
func (c *consumerGroup) sorted() []*consumerMember {
	return slices.SortedFunc(maps.Values(c.members), func(a, b *consumerMember) int { return cmp.Compare(a.number, b.number) })
}
