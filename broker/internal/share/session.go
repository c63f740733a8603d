package share

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// The session epochs that are no sequence numbers.
const (
	initialEpoch = 0
	finalEpoch   = -1
)

const (
	// maxGroupID is the control plane's, and maxMemberID Kafka's.
	maxGroupID, maxMemberID = 1024, 36
	// maxConnectionSessions is generous: a consumer needs one.
	maxConnectionSessions = 64
	// maxSessionEntries and maxEntries bound the partitions of one session and of all, at about 100 bytes each.
	maxSessionEntries, maxEntries = 20_000, 500_000
)

// Connection owns the sessions that were opened on it.
type Connection struct {
	holder  *Holder
	gone    <-chan struct{}
	members map[*member]struct{}
	// rejectedAt is when a session last found no room.
	rejectedAt time.Time
}

// NewConnection returns the state of a connection. gone is closed when the client has left; the caller then closes it.
func (h *Holder) NewConnection(gone <-chan struct{}) *Connection {
	return &Connection{holder: h, gone: gone, members: map[*member]struct{}{}}
}

// Close ends the connection's sessions, which releases their records.
func (c *Connection) Close() {
	c.holder.mu.Lock()
	defer c.holder.mu.Unlock()
	for m := range c.members {
		m.end()
	}
}

func (c *Connection) isGone() bool {
	select {
	case <-c.gone:
		return true
	default:
		return false
	}
}

// member is a member with a session. Its locks outlast a session that it replaces, as in Kafka.
type member struct {
	group      *shareGroup
	id         string
	peer       Peer
	connection *Connection // nil once the session has ended
	epoch      int32       // of the next request
	entries    []*entry
	byLog      map[ops.LogRef]*entry
	locked     map[ops.LogRef]struct{} // where it may have locks
	fetch      *fetch                  // the latest
	// acknowledged is set by each acknowledgement, and cleared once a second.
	acknowledged bool
}

// entry is a partition in a session.
type entry struct {
	log ops.LogRef
	// reported is the error in the last response that named the partition; unreported before the first.
	reported int16
}

const unreported = math.MinInt16

// requestError fails a whole request, or the acknowledgements of one partition. The zero value is none.
type requestError struct {
	code    int16
	message *string
}

func errorf(code *kerr.Error, format string, args ...any) requestError {
	return requestError{code.Code, new(fmt.Sprintf(format, args...))}
}

func checkIDs(groupID, memberID *string) requestError {
	switch {
	case groupID == nil || *groupID == "" || len(*groupID) > maxGroupID:
		return errorf(kerr.InvalidRequest, "GroupId must have 1 to %d bytes", maxGroupID)
	case memberID == nil || *memberID == "" || len(*memberID) > maxMemberID:
		return errorf(kerr.InvalidRequest, "MemberId must have 1 to %d bytes", maxMemberID)
	}
	return requestError{}
}

// open begins a session, which replaces the member's earlier one. The caller then updates it, which checks the broker's limits.
func (c *Connection) open(groupID, memberID string, peer Peer) (*member, requestError) {
	h := c.holder
	m := h.member(groupID, memberID)
	switch {
	case (m == nil || m.connection != c) && len(c.members) >= maxConnectionSessions:
		return nil, errorf(kerr.ShareSessionLimitReached, "this connection has %d share sessions; use another", len(c.members))
	case m == nil:
		m = &member{group: h.group(groupID), id: memberID, locked: map[ops.LogRef]struct{}{}}
		m.group.members[memberID] = m
		h.sessions++
	default:
		m.detach()
	}
	m.byLog = map[ops.LogRef]*entry{}
	m.epoch = initialEpoch + 1
	m.connection = c
	m.peer = peer
	c.members[m] = struct{}{}
	return m, requestError{}
}

func (h *Holder) member(groupID, memberID string) *member {
	if g := h.groups[groupID]; g != nil {
		return g.members[memberID]
	}
	return nil
}

// resume checks that a request is the next one of its session. A fetch that still waits ends, since responses keep their order.
func (h *Holder) resume(groupID, memberID string, epoch int32) (*member, requestError) {
	m := h.member(groupID, memberID)
	switch {
	case m == nil:
		return nil, errorf(kerr.ShareSessionNotFound, "the member has no share session here; open one with epoch 0")
	case epoch != finalEpoch && epoch != m.epoch:
		return nil, errorf(kerr.InvalidShareSessionEpoch, "ShareSessionEpoch must be %d, not %d", m.epoch, epoch)
	}
	m.epoch = m.epoch%math.MaxInt32 + 1
	m.interrupt()
	return m, requestError{}
}

func (m *member) interrupt() {
	if m.fetch != nil {
		m.fetch.finish()
		m.fetch = nil
	}
}

// update adds and removes the partitions of a session. A session that would be too large, or finds no room, ends.
func (m *member) update(r *kmsg.ShareFetchRequest) requestError {
	h := m.group.holder
	before := len(m.entries)
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			log := ops.LogRef{TopicID: r.Topics[i].TopicID, Partition: r.Topics[i].Partitions[j].Partition}
			if m.byLog[log] == nil && len(m.entries) <= maxSessionEntries {
				m.byLog[log] = &entry{log, unreported}
				m.entries = append(m.entries, m.byLog[log])
			}
		}
	}
	tooMany := len(m.entries) > maxSessionEntries
	for _, t := range r.ForgottenTopicsData {
		for _, partition := range t.Partitions {
			delete(m.byLog, ops.LogRef{TopicID: t.TopicID, Partition: partition})
		}
	}
	if len(m.byLog) < len(m.entries) {
		m.entries = slices.DeleteFunc(m.entries, func(e *entry) bool { return m.byLog[e.log] == nil })
	}
	h.sessionEntries += len(m.entries) - before
	if tooMany {
		m.end()
		return errorf(kerr.ShareSessionLimitReached, "a share session has at most %d partitions", maxSessionEntries)
	}
	return m.admit()
}

// detach ends the session, but not its locks.
func (m *member) detach() {
	m.interrupt()
	delete(m.connection.members, m)
	m.group.holder.sessionEntries -= len(m.entries)
	m.connection = nil
	m.entries = nil
	m.byLog = nil
}

// end ends the session, and releases the member's records.
func (m *member) end() {
	if m.connection == nil {
		return
	}
	m.detach()
	g := m.group
	delete(g.members, m.id)
	g.holder.sessions--
	for log := range m.locked {
		if p := g.partitions[log]; p != nil {
			p.releaseAll(g.holder.metrics.released, func(r *run) bool { return r.owner == m })
		}
	}
}
