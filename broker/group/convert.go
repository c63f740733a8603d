package group

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/catalog"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/ops"
)

// A group changes type only while no write of the group is in progress. A single write then changes the stored type. Member rows are staged
// beforehand, or removed afterwards, so a crash leaves the group entirely of one type.

// toConsumerType converts a classic group when a member joins with the consumer protocol. If the conversion is not possible, the group is
// unchanged, and the result holds the error response or the topics that must be looked up first. After a successful conversion, the result
// is empty and g.consumer is set.
func (g *group) toConsumerType(b *heartbeatRequest) heartbeatResult {
	if rejection := g.checkConversion(b); rejection != nil {
		return heartbeatResult{response: rejection}
	}
	v := conversion{group: g, known: b.known, unknown: map[string]bool{}, taken: map[ops.LogRef]bool{}}
	if err := v.readMembers(); err != nil {
		return heartbeatResult{response: heartbeatError(kerr.GroupIDNotFound.Code,
			"the classic group cannot be converted while it has members: %v", err)}
	}
	if len(v.unknown) > 0 {
		return heartbeatResult{needs: slices.Collect(maps.Keys(v.unknown))}
	}
	// v.rows replaces the classic members. Their parked requests fail with REBALANCE_IN_PROGRESS, so that these members rejoin.
	for _, m := range g.sorted() {
		g.respondToJoin(m, joinError(m.id, kerr.RebalanceInProgress.Code))
		g.respondToSync(m, syncError(kerr.RebalanceInProgress.Code))
		g.remove(m)
	}
	// The group epoch starts above every generation that a classic member may have received.
	c := g.useConsumerType(max(g.lastIssued, g.reserved) + 1)
	if len(v.rows) == 0 {
		return heartbeatResult{}
	}
	// The member rows are written first (staged), and typeChange then switches the stored type. Responses wait for typeChange.
	typeChange := &change{}
	for _, row := range v.rows {
		c.add(row, nil).unstored = typeChange
		g.record(&change{row: &row, staged: true}, nil)
	}
	g.record(typeChange, nil)
	c.retarget()
	g.log().Info("kafka: a classic group was converted to the consumer protocol", "members", len(v.rows), "epoch", c.epoch)
	return heartbeatResult{}
}

// checkConversion returns the error response if a heartbeat may not convert this classic group, and otherwise nil.
func (g *group) checkConversion(b *heartbeatRequest) *consumerResponse {
	switch {
	case b.MemberEpoch > joinEpoch, b.MemberEpoch < joinEpoch && g.writes.sequence != 0:
		// The sender acts as a member, or is leaving a group that once had the consumer type (writes.sequence is not 0). Either the group
		// became classic when this last member of the consumer protocol was removed, or a restore went back to before the group's creation.
		// UNKNOWN_MEMBER_ID makes the member rejoin, whereas Kafka's GROUP_ID_NOT_FOUND is fatal.
		return heartbeatError(kerr.UnknownMemberID.Code, "%s is not a member of the group", b.MemberID)
	case b.MemberEpoch != joinEpoch:
		return heartbeatError(kerr.GroupIDNotFound.Code, "there is no group of the consumer protocol with this id")
	case g.phase != empty && g.protocolType != consumerProtocol:
		return heartbeatError(kerr.GroupIDNotFound.Code,
			"the group has members of protocol type %q, which cannot be converted", g.protocolType)
	// The conversion must wait for a write in progress, and for members that were loaded from an outline to send their metadata again.
	case g.writes.running || slices.ContainsFunc(g.sorted(), func(m *member) bool { return m.outlined }):
		return heartbeatError(kerr.CoordinatorLoadInProgress.Code, "")
	}
	// Check the group's limits before the conversion. A static member that replaces a classic member does not raise the member count.
	members := len(g.members)
	if _, replaces := g.static[text(b.InstanceID)]; replaces {
		members--
	}
	return g.admit(new(b.profile(profile{})), &memberRow{}, members, b.pattern)
}

// conversion builds member rows from the members of a classic group.
type conversion struct {
	*group
	known   map[string]catalog.Entry
	unknown map[string]bool // topics that must be looked up first
	taken   map[ops.LogRef]bool
	rows    []memberRow
}

// readMembers fills v.rows with a member row for each classic member that has completed a join. A member that cannot be converted causes an
// error.
func (v *conversion) readMembers() error {
	var subscriptions []subscription
	for _, m := range v.sorted() {
		if m.isNew {
			continue // a new member holds no partitions, and will join again
		}
		s, row, err := v.readMember(m)
		if err != nil {
			return fmt.Errorf("member %s: %w", m.id, err)
		}
		subscriptions = append(subscriptions, s)
		v.rows = append(v.rows, row)
	}
	// A cooperative member may still be using partitions that the last rebalance revoked. Such partitions, which the member reports as
	// owned but no member is assigned, go into Revoking.
	for i, s := range subscriptions {
		row := &v.rows[i]
		for _, t := range s.OwnedPartitions {
			fresh, _ := v.take(t.Topic, t.Partitions, row.Epoch)
			row.Revoking = append(row.Revoking, fresh...)
		}
		row.Revoking = partition.Of(row.Revoking)
		if row.size() > v.term.maxStateBytes() || row.profile.size() > v.term.maxProfileBytes() {
			return fmt.Errorf("member %s: its subscription and partitions exceed a log entry", row.ID)
		}
	}
	return nil
}

// readMember decodes a classic member's subscription and assignment, and builds the member's row. The conversion fails if either is
// malformed, if the assignment has user data, or if a partition is also assigned to another member.
func (v *conversion) readMember(m *member) (s subscription, row memberRow, err error) {
	var given kmsg.ConsumerMemberAssignment
	s, ok := v.term.readSubscription(m.protocols)
	switch {
	case !ok || (len(m.assignment) > 0 && given.ReadFrom(m.assignment) != nil):
		return s, row, errUnreadable
	case len(given.UserData) > 0:
		return s, row, errUserData
	}
	row = memberRow{profile: s.profile(m.id, m.instance, m.client, m.session, m.rebalance), Epoch: v.generationOf(m)}
	for _, t := range given.Topics {
		fresh, all := v.take(t.Topic, t.Partitions, row.Epoch)
		if !all {
			return s, row, fmt.Errorf("a partition of %s is assigned twice", t.Topic)
		}
		row.Assigned = append(row.Assigned, fresh...)
	}
	row.Assigned = partition.Of(row.Assigned)
	return s, row, nil
}

var (
	errUnreadable = errors.New("its subscription or assignment is malformed or too large")
	errUserData   = errors.New("its assignment has user data, which only its own assignor understands")
)

// take marks the given partitions as owned, and returns the partitions that exist and had no owner yet. since is the epoch from which the
// member holds them. all is false if any of the partitions already had an owner. A topic that has not been looked up yet is added to
// v.unknown, and the conversion is then repeated.
func (v *conversion) take(topic string, numbers []int32, since int32) (fresh []partition.Partition, all bool) {
	e, known := v.known[topic]
	if !known {
		v.unknown[topic] = true
	}
	all = true
	for _, number := range numbers {
		switch p := (partition.Partition{Topic: e.Topic, Number: number, Since: since}); {
		case number < 0 || number >= e.Partitions:
		case v.taken[p.Log()]:
			all = false
		default:
			v.taken[p.Log()] = true
			fresh = append(fresh, p)
		}
	}
	return fresh, all
}

// canBecomeClassic reports whether only classic members are left, and whether they would fit in the stored state of a classic group, at
// least as an outline. c.classic counts the classic members.
func (c *consumerGroup) canBecomeClassic() bool {
	if c.classic == 0 || c.classic < len(c.members) || c.classic > c.group.term.config.MaxMembers {
		return false
	}
	size := 0
	for _, m := range c.members {
		_, outline := m.asClassic().size()
		size += outline
	}
	return size <= c.group.term.maxStateBytes()
}

// asClassic converts the member to a member of a classic group. The result has no protocol metadata until the member rejoins.
func (m *consumerMember) asClassic() *member {
	classic := &member{id: m.ID, number: m.number, client: m.Client, session: m.Classic.Session, rebalance: m.Rebalance,
		assignment: m.classicAssignment(), deadline: m.deadline, synced: true, outlined: true, epoch: m.Epoch}
	if m.Instance != "" {
		classic.instance = new(m.Instance)
	}
	for _, name := range m.Classic.Protocols {
		classic.protocols = append(classic.protocols, protocol{Name: name})
	}
	return classic
}

// toClassicType converts a consumer-type group that has only classic members, or no members, to a classic group. Any members must rejoin in
// one rebalance.
func (g *group) toClassicType() {
	c := g.consumer
	members := c.sorted()
	for _, m := range members {
		c.unindexMember(m)
	}
	if c.streams != nil {
		c.streams.setTopology(nil)
	}
	delete(g.term.consumers, g)
	g.consumer = nil
	// Classic generations continue from the group epoch. A coordinator may send members only the generations that the stored state has
	// reserved, up to g.reserved, so that the next coordinator repeats none. No generation above the epoch is reserved until the group is
	// stored as a classic group.
	g.generation = c.epoch
	g.lastIssued = c.epoch
	g.reserved = c.epoch
	// An empty group needs no write yet. When its join phase ends, endJoin stores the classic state in order to reserve generations.
	if len(members) == 0 {
		return
	}
	for _, m := range members {
		g.put(m.asClassic())
	}
	g.phase = stable
	g.rebalance("the last member of the consumer protocol has gone")
	g.store(nil)
	for _, m := range members {
		// Queue the deletion of the member's row. nextWrite stores the classic state first, so a crash cannot lose the members. A staged
		// change writes only member rows, and leaves the group's own row unchanged.
		g.record(&change{removed: m.ID, staged: true}, nil)
	}
}
