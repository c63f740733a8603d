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

// The states that only groups of the consumer type have.
const (
	assigning   phase = "Assigning"   // the target of the group's epoch is not computed yet
	reconciling phase = "Reconciling" // members are converging on it
)

// consumerGroup is what a group has while it is of the consumer type (KIP-848). Its classic members, generation and
// leader are then unused, and its phase says only whether it has members.
type consumerGroup struct {
	group *group
	share bool // it is a share group: see share.go
	// streams is nil unless it is a streams group: see streams.go.
	streams *streamsGroup
	// epoch rises with each change of the members, their subscriptions or their topics.
	epoch   int32
	members map[string]*consumerMember
	static  map[string]*consumerMember // by instance id
	owners  map[ops.LogRef]*consumerMember

	topics   map[string]int      // how many members name each
	patterns map[string]*pattern // by expression
	classic  int                 // members that speak the classic protocol

	targeting targeting
	unmatched []string // changed topics that the expressions have yet to be matched against
	matching  bool

	silenceDue time.Time // when storeSilence is called next; zero: all members were heard
}

// consumerMember is one member of such a group, of either protocol.
type consumerMember struct {
	memberRow
	number         uint64 // in order of joining
	deadline       time.Time
	silentSince    time.Time // zero once this coordinator has heard from it
	revokeDeadline time.Time // zero unless it was told to give up partitions
	// committed is the time of its last commit.
	committed time.Time

	target   partition.Set
	targeted bool // target was computed for its present subscription
	reached  bool // it has all of target that it can get, and nothing else
	informed bool // this coordinator has sent it its assignment

	unstored    *change           // its last change, until that is stored
	waitingJoin *heartbeatRequest // its last request, if that is a join that waits for its first target

	// These are for a member of a streams group.
	offsets        taskOffsets
	knowsEndpoints bool // this coordinator has sent it those of the group
}

// useConsumerType gives a group without classic members the consumer type.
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
	g.term.follow(c)
	return c
}

// add adds a member with the partitions that it holds. compiled is its expression, unless the group has that already.
func (c *consumerGroup) add(row memberRow, compiled *pattern) *consumerMember {
	c.group.term.members++
	m := &consumerMember{memberRow: row, number: c.group.term.members}
	c.indexMember(m, compiled)
	if !c.share {
		c.hold(m, m.held())
	}
	c.startSession(m)
	if len(m.Revoking) > 0 {
		c.awaitRelease(m)
	}
	return m
}

// setProfile replaces a member's identity and subscription. It keeps its partitions.
func (c *consumerGroup) setProfile(m *consumerMember, to profile, compiled *pattern) {
	compiled = cmp.Or(c.patterns[to.Regex], compiled)
	c.unindexMember(m)
	if c.streams != nil && to.Streams.Process != m.Streams.Process { // its tasks move to the new process
		c.free(m, m.held())
		defer c.hold(m, m.held())
	}
	m.profile = to
	c.indexMember(m, compiled)
}

// indexMember adds a member's profile to the group's indexes and totals.
func (c *consumerGroup) indexMember(m *consumerMember, compiled *pattern) {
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

// unindexMember is the opposite of enrol.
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

func tally(counts map[string]int, names []string, by int) {
	for _, name := range names {
		if counts[name] += by; counts[name] == 0 {
			delete(counts, name)
		}
	}
}

// remove removes a member, and frees its partitions. then is called when that is stored.
func (c *consumerGroup) remove(m *consumerMember, then func(code int16)) {
	c.unindexMember(m)
	c.free(m, m.held())
	if c.streams != nil {
		c.group.charge(-m.offsets.bytes)
		c.streams.endpointChanged(m, nil)
	}
	c.bumpEpoch()
	c.group.record(&change{removed: m.ID}, then)
}

// hold makes a member the owner of partitions. A standby task has no owner, since several members may hold it.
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

// free is the opposite of hold.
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

// renewSession restarts a member's session timeout.
func (c *consumerGroup) renewSession(m *consumerMember) {
	m.silentSince = time.Time{}
	m.LeaderEpoch = c.group.term.clusterEpoch()
	if m.Silent > 0 { // otherwise the next coordinator would shorten its session
		m.Silent = 0
		c.save(m, "")
	}
	c.startSession(m)
}

func (c *consumerGroup) sessionOf(m *consumerMember) time.Duration {
	if m.Classic != nil {
		return m.Classic.Session
	}
	return c.group.timing.SessionTimeout
}

func (c *consumerGroup) startSession(m *consumerMember) {
	m.deadline = c.group.term.now().Add(c.sessionOf(m) - m.Silent)
	c.group.scheduleCheck(m.deadline)
}

// nextDeadline returns the earliest deadline in the group, or latest if that is earlier.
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
	if c.streams != nil && c.streams.isDelayed() {
		latest = earliest(latest, c.streams.delayEnd())
	}
	if c.targeting.wanted && !c.targeting.running {
		latest = earliest(latest, c.targeting.notBefore)
	}
	return latest
}

// expire handles the deadlines that have passed.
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

// state is Kafka's name for how far the group is from its target.
func (c *consumerGroup) state() phase {
	switch {
	case len(c.members) == 0:
		return empty
	case c.targeting.epoch < c.epoch:
		return assigning
	}
	for _, m := range c.members {
		// A classic member takes a new epoch only with a change of its partitions.
		behind := (m.Epoch < c.epoch && m.Classic == nil) || (m.targeted && !m.reached && !m.Assigned.Equal(m.target))
		if len(m.Revoking) > 0 || behind {
			return reconciling
		}
	}
	return stable
}

// shownState is the state for clients. Kafka has none between Empty and Stable for a share group.
func (c *consumerGroup) shownState() phase {
	switch s := c.streams; {
	case c.share:
		return c.group.phase
	case s != nil && len(c.members) > 0 && s.layout != nil && s.layout.Problem != nil:
		return notReady
	}
	return c.state()
}

// kind is the group's type, and its protocol type.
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
