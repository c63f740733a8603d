package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// polls holds what the leader has learned by polling each of the other members.
type polls struct {
	// mu guards all and the fields of its elements. It is never held while waiting for a member. No other lock of this
	// package is taken under it.
	mu  sync.Mutex
	all map[raft.ServerID]*poll
}

// poll is the polling state of one member. It is discarded when leadership ends.
type poll struct {
	since       time.Time // when polling of this member began
	busy        bool      // a request is in flight
	attemptedAt time.Time // start of the last attempt that has finished

	report        *nodeReport   // the last report; nil before the first
	respondedAt   time.Time     // when it arrived
	addr          string        // the address at which the member responded
	commit        uint64        // the applied index that it needed to be fully caught up
	offset        time.Duration // its clock minus this node's
	wallMs        int64         // this node's wall clock at that time, in Unix ms
	caughtUpCount int           // consecutive reports within readyLag of the commit index
	replication   replicationLag
	needsState    bool   // its log ends before the leader's begins
	problem       string // error of the last attempt; empty if it succeeded
	absence       absence
	calledAt      time.Time // when it last requested this node's report, as a member without a leader does

	conn *peer.Dialed // kept between polls; owned by the goroutine that set busy
}

// pollsToPromote is how many consecutive reports must show a learner as caught up before it is promoted. A single one
// could be a coincidence.
const pollsToPromote = 2

// silentPolls is the number of poll intervals without a response after which a member counts as unreachable.
const silentPolls = 3

// begin marks those of servers that are not already being polled as busy, and returns them. The caller must call done
// for each. Entries of members that are not in servers are dropped.
func (p *polls) begin(servers []raft.Server) map[raft.ServerID]*poll {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := map[raft.ServerID]*poll{}
	keep := map[raft.ServerID]*poll{}
	for _, s := range servers {
		entry := p.all[s.ID]
		if entry == nil {
			entry = &poll{since: time.Now()}
		}
		keep[s.ID] = entry
		if !entry.busy {
			entry.busy = true
			idle[s.ID] = entry
		}
	}
	for id, entry := range p.all {
		if keep[id] == nil && !entry.busy {
			entry.closeConn()
		}
	}
	p.all = keep
	return idle
}

// reset drops all entries and closes their connections. It is called when leadership ends.
func (p *polls) reset() { p.begin(nil) }

// done ends a poll that begin started, and calls update under the lock to record its outcome.
func (p *polls) done(id raft.ServerID, entry *poll, update func(*poll)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	entry.busy = false
	update(entry)
	if p.all[id] != entry { // the entry was dropped during the poll, so nobody else will close its connection
		entry.closeConn()
	}
}

// recordCall records that a member has requested this node's report.
func (p *polls) recordCall(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if entry := p.all[id]; entry != nil {
		entry.calledAt = time.Now()
	}
}

// of returns a copy of a member's polling state, or the zero value if there is none.
func (p *polls) of(id raft.ServerID) poll {
	p.mu.Lock()
	defer p.mu.Unlock()
	if entry := p.all[id]; entry != nil {
		return *entry
	}
	return poll{}
}

// respondedSince reports whether the last poll began after the given time and succeeded. If so, p.report is not nil.
func (p *poll) respondedSince(after time.Time) bool {
	return p.attemptedAt.After(after) && p.problem == ""
}

// closeConn closes the kept connection, if there is one. The next poll dials again.
func (p *poll) closeConn() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// startPolls polls, in the background, every other member that is not already being polled.
func (m *members) startPolls(ctx context.Context) {
	for id, entry := range m.polls.begin(m.otherServers(m.servers())) {
		m.spawn(func() { m.pollOne(ctx, id, entry) })
	}
}

const (
	// pollTimeout allows for one attempt on a kept connection that has died, and one on a new connection.
	pollTimeout = 2 * controlTimeout
	// repollInterval is the pause between polls while pollUntil is waiting.
	repollInterval = 10 * time.Millisecond
)

// pollUntil polls all members repeatedly until enough returns true, and reports whether that happened within the given
// time. enough receives the start time of the call, so that it can ignore older reports, which may be outdated.
func (m *members) pollUntil(ctx context.Context, within time.Duration, enough func(since time.Time) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	for since := time.Now(); ; {
		// The polls run under the node's context. Other callers use their results too, and cancelling one would make the
		// member look unreachable.
		m.startPolls(m.ctx)
		err := sleep.For(ctx, repollInterval)
		if ok := enough(since); ok || err != nil {
			return ok
		}
	}
}

// pollOne requests one member's report, and updates its polling state.
func (m *members) pollOne(ctx context.Context, id raft.ServerID, entry *poll) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	// The commit index is read before the request, so that entries committed in the meantime do not count as lag.
	committed := m.raft.CommitIndex()
	commit := m.lastFSMIndex(committed)
	first, _ := m.log.FirstIndex() // 0 while the node closes
	began := time.Now()
	r, sent, err := m.requestReport(ctx, id, entry)
	now := time.Now()
	m.transport.SetUnread(id, err == nil && r.Unread)
	m.polls.done(id, entry, func(p *poll) {
		p.attemptedAt = began
		p.absence.recordPoll(m.logger, peer.NameOf(id), err, now)
		if err != nil {
			p.problem = err.Error()
			p.caughtUpCount = 0
			p.closeConn()
			return
		}
		p.report = r
		p.respondedAt = now
		p.addr = p.conn.Addr
		p.commit = commit
		p.problem = ""
		// The member is assumed to have read its clock halfway through the round trip.
		middle := m.config.Now().Add(-now.Sub(sent) / 2)
		p.offset = time.UnixMilli(r.ClockMs).Sub(middle)
		p.wallMs = m.nowMs()
		p.replication.recordPoll(r.CommitIndex, committed, now)
		p.needsState = r.LastIndex+1 < first
		if r.AppliedIndex+readyLag >= commit {
			p.caughtUpCount++
		} else {
			p.caughtUpCount = 0
		}
		if r.Addr != p.addr { // it advertises another address, which the next poll will try first
			p.closeConn()
		}
	})
}

// requestReport requests a report over the kept connection, dialing first if there is none. It also returns when the
// request was sent.
func (m *members) requestReport(ctx context.Context, id raft.ServerID, entry *poll) (*nodeReport, time.Time, error) {
	if entry.conn == nil {
		conn, err := m.dialMember(ctx, id, peer.KindControl)
		if err != nil {
			return nil, time.Time{}, err
		}
		m.polls.mu.Lock() // polls.of copies the entry concurrently
		entry.conn = &conn
		m.polls.mu.Unlock()
	}
	sent := time.Now()
	response, err := askControl(ctx, entry.conn, controlRequest{Verb: verbReport, SlowAppend: m.slowAppendLimit()})
	return response.Report, sent, err
}
