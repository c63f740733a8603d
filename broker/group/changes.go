package group

import (
	"slices"

	"github.com/cpnode/cpnode/ops"
)

// A consumer-type group is stored as a sequence of changes, in the order in which they happened. Each write takes a prefix of the queued
// changes, so the stored state is always an earlier state of the group. In particular, the release of a partition is never stored after the
// grant of the partition to the next owner.

// change is one queued update of the stored group. A change that names no member writes only the group's own row.
type change struct {
	removed string     // the id of a member whose row is deleted
	row     *memberRow // the member row to write after the deletion; may be nil
	state   []byte     // if not nil, replaces the stored state of a streams group
	// staged leaves the group's own row unchanged. The stored group is classic at this point, so the member rows are ignored.
	staged  bool
	members int32 // the number of members after the change
	bytes   int

	then   []func(code int16)
	stored bool
}

// record queues a change. The callback named then, which may be nil, is called with 0 once the change is stored, or with a Kafka error
// code.
func (g *group) record(c *change, then func(code int16)) {
	// The size is an estimate, with 32 bytes of overhead per change.
	c.bytes = 32 + len(c.removed) + len(c.state)
	if c.row != nil {
		c.bytes += c.row.size()
	}
	if g.consumer != nil {
		c.members = int32(len(g.consumer.members))
	}
	if then != nil {
		c.then = append(c.then, then)
	}
	g.writes.changes = append(g.writes.changes, c)
	g.writes.bytes += c.bytes
	g.startStoring()
}

// save queues a write of the member's current row. storedAs is the id under which the member was stored before, if any. If the id has
// changed, the old row is deleted.
func (c *consumerGroup) save(m *consumerMember, storedAs string) {
	m.unstored = &change{row: new(m.memberRow)}
	if storedAs != m.ID {
		m.unstored.removed = storedAs
	}
	c.group.record(m.unstored, nil)
}

// whenStored calls the function then once the member's current row is stored (code 0), or once the write has failed (a Kafka error code).
func (m *consumerMember) whenStored(then func(code int16)) {
	if m.unstored == nil || m.unstored.stored {
		m.unstored = nil
		then(0)
		return
	}
	m.unstored.then = append(m.unstored.then, then)
}

// complete calls the callbacks that wait for the change, and releases the change's data. code is 0 if the change was stored.
func (c *change) complete(code int16) {
	waiting := c.then
	c.then = nil
	c.row = nil
	c.state = nil
	c.stored = code == 0
	for _, then := range waiting {
		then(code)
	}
}

// takeChanges dequeues as many changes as fit in one Raft log entry, and returns the write that stores them.
func (g *group) takeChanges() *groupWrite {
	s := &g.writes
	bytes := 0
	n := 0
	most := max(1, min(ops.MaxMemberStates, g.term.limits.Items)/2) // a change may have two rows
	for n < min(len(s.changes), most) && (n == 0 || bytes+s.changes[n].bytes <= g.term.maxStateBytes()) {
		bytes += s.changes[n].bytes
		n++
	}
	taken := &groupWrite{changes: slices.Clone(s.changes[:n]), request: &ops.PutGroupRequest{GroupID: g.id, GroupEpoch: g.epoch}}
	clear(s.changes[:n])
	s.changes = s.changes[n:]
	s.bytes -= bytes
	r := taken.request
	last := taken.changes[n-1]
	// A staged change belongs to a conversion between group types. The stored group is still or already classic, so the write leaves the
	// group's own row unchanged.
	r.MembersOnly = last.staged
	if !last.staged {
		r.Type = g.consumer.kind()
		r.ProtocolType = g.protocolType
		r.Generation = g.consumer.epoch
		r.Members = last.members
	}
	for _, c := range taken.changes {
		if c.state != nil {
			// c.state is the encoded state of a streams group. The latest state wins.
			r.State = c.state
		}
	}
	return taken
}

// memberStates encodes the latest row of each member that the changes affect. A removed member gets an entry without state. share is true
// for a share group, whose entries also carry the client id.
func memberStates(changes []*change, share bool) (states []ops.GroupMember) {
	// done holds the member ids that already have an entry. The empty id is the removed field of a change that removes no member.
	done := map[string]bool{"": true}
	for _, c := range slices.Backward(changes) {
		if c.row != nil && !done[c.row.ID] {
			member := ops.GroupMember{MemberID: c.row.ID, State: c.row.encode()}
			if share {
				member.ClientID = ops.ShareClientID(c.row.Client.ID)
			}
			done[c.row.ID] = true
			states = append(states, member)
		}
		if !done[c.removed] {
			states = append(states, ops.GroupMember{MemberID: c.removed})
			done[c.removed] = true
		}
	}
	return states
}
