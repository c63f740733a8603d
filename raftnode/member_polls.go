package raftnode

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// polls is what the members said of themselves when this node, leading, last asked.
type polls struct {
	mu  sync.Mutex
	all map[raft.ServerID]*poll
}

// poll is one member's line. A leadership begins with empty ones.
type poll struct {
	since time.Time // when it was first asked
	busy  bool      // being asked
	asked time.Time // when the last attempt began that has ended

	report      *nodeReport // the last one, nil before any
	at          time.Time
	addr        string         // where it answered
	commit      uint64         // what its state was to hold at that moment
	offset      time.Duration  // its clock less this node's
	clock       int64          // this node's at that moment, in milliseconds
	caughtUp    int            // answers in a row that were near the commit index
	replication replicationLag // behind the commit index
	problem     string         // of the last attempt, empty when it was answered
	absence     absence
	called      time.Time // when it last asked for this node's report, as a member does that hears from no leader

	conn *peer.Dialed // kept between polls, used by who asks
}

// pollsToPromote is how many answers in a row must be caught up before a learner
// votes: one may be luck.
const pollsToPromote = 2

// silentPolls is after how many intervals without an answer a member is not counted
// on.
const silentPolls = 3

// begin returns the lines of servers that are to be asked now, and forgets others.
func (p *polls) begin(servers []raft.Server) map[raft.ServerID]*poll {
	p.mu.Lock()
	defer p.mu.Unlock()
	ask := map[raft.ServerID]*poll{}
	keep := map[raft.ServerID]*poll{}
	for _, s := range servers {
		line := p.all[s.ID]
		if line == nil {
			line = &poll{since: time.Now()}
		}
		keep[s.ID] = line
		if !line.busy {
			line.busy = true
			ask[s.ID] = line
		}
	}
	for id, line := range p.all {
		if keep[id] == nil && !line.busy {
			line.hangUp()
		}
	}
	p.all = keep
	return ask
}

// reset hangs up and forgets all, at the end of a leadership.
func (p *polls) reset() { p.begin(nil) }

// done notes the outcome of one attempt.
func (p *polls) done(id raft.ServerID, line *poll, note func(*poll)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	line.busy = false
	note(line)
	if p.all[id] != line { // nobody will ask it again
		line.hangUp()
	}
}

// noteCall notes that a member has asked for this node's report.
func (p *polls) noteCall(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if line := p.all[id]; line != nil {
		line.called = time.Now()
	}
}

// of is a copy of one member's line; the zero one when there is none.
func (p *polls) of(id raft.ServerID) poll {
	p.mu.Lock()
	defer p.mu.Unlock()
	if line := p.all[id]; line != nil {
		return *line
	}
	return poll{}
}

// answered says whether the member was asked after a moment, and answered.
func (p *poll) answered(after time.Time) bool { return p.asked.After(after) && p.problem == "" }

func (p *poll) hangUp() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// poll asks every member that is not being asked. It does not wait.
func (m *members) poll(ctx context.Context) {
	for id, line := range m.polls.begin(m.others(m.servers())) {
		m.run(func() { m.pollOne(ctx, id, line) })
	}
}

const (
	// askTimeout leaves room for a connection that is kept and has died, and for a new one.
	askTimeout = 2 * controlTimeout
	// askAgain is the pause between questions of somebody who waits for the answers.
	askAgain = 10 * time.Millisecond
)

// askNow asks all members, until what they have said since it was called is enough: what they
// said before may have changed. It returns whether it was, within some time.
func (m *members) askNow(ctx context.Context, within time.Duration, enough func(since time.Time) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	for since := time.Now(); ; {
		m.poll(m.ctx)
		err := sleep.For(ctx, askAgain)
		if ok := enough(since); ok || err != nil {
			return ok
		}
	}
}

func (m *members) pollOne(ctx context.Context, id raft.ServerID, line *poll) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	committed := m.raft.CommitIndex()
	commit := m.lastSeen(committed)
	began := time.Now()
	r, sent, err := m.askReport(ctx, id, line)
	now := time.Now()
	m.transport.SetUnread(id, err == nil && r.Unread)
	m.polls.done(id, line, func(p *poll) {
		p.asked = began
		p.absence.heard(m.logger, peer.NameOf(id), err, now)
		if err != nil {
			p.problem = err.Error()
			p.caughtUp = 0
			p.hangUp()
			return
		}
		p.report = r
		p.at = now
		p.addr = p.conn.Addr
		p.commit = commit
		p.problem = ""
		middle := m.config.Now().Add(-now.Sub(sent) / 2)
		p.offset = time.UnixMilli(r.ClockMs).Sub(middle)
		p.clock = m.clock()
		p.replication.heard(r.CommitIndex, committed, now)
		if r.AppliedIndex+readyLag >= commit {
			p.caughtUp++
		} else {
			p.caughtUp = 0
		}
		if r.Addr != p.addr { // it moved: the next question goes where it says it is
			p.hangUp()
		}
	})
}

// askReport asks over the connection that is kept, or a new one.
func (m *members) askReport(ctx context.Context, id raft.ServerID, line *poll) (*nodeReport, time.Time, error) {
	if line.conn == nil {
		conn, err := m.dialMember(ctx, id, peer.KindControl)
		if err != nil {
			return nil, time.Time{}, err
		}
		m.polls.mu.Lock() // others copy the line
		line.conn = &conn
		m.polls.mu.Unlock()
	}
	sent := time.Now()
	said, err := askControl(ctx, line.conn, controlRequest{Verb: verbReport})
	return said.Report, sent, err
}
