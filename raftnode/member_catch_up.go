package raftnode

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// A member whose next entry has left the leader's log is sent the state, and then the entries that were written meanwhile. A large state
// takes longer than the log reaches back, so the leader keeps those entries beyond the log's limits. Otherwise the member would need the
// state again as soon as it has received it.

const (
	// catchUpPatience is how long a member that has received the state may be silent, which is enough for a restart. It is also by how
	// much its lag may exceed twice the time of the transfer.
	catchUpPatience = time.Minute
	// fallingBehindBy is the growth of its lag from which the status says that it does not catch up.
	fallingBehindBy = 15 * time.Second
	// bufferedBytes can be written to a connection before it shows that the member has gone.
	bufferedBytes = 1 << 20
)

// CatchUp is the progress of a member that needs the leader's state. The zero value means that it does not.
type CatchUp struct {
	// SentBytes of the StateBytes have been sent.
	SentBytes, StateBytes int64
	// BacklogEntries is how many committed entries the member still needs after that state.
	BacklogEntries uint64
	// Transfers counts the states that this leader has begun to send since the member was last up to date.
	Transfers int
	// FallsBehind says that it has the state, but stores entries more slowly than they are committed.
	FallsBehind bool
	// GivenUp is why the leader last stopped keeping its log for the member, or empty.
	GivenUp string
	// givenUpCode is the code for GivenUp. It is empty if the member had only stopped responding.
	givenUpCode problem.Code
}

// catchUp is the leader's knowledge of one such member.
type catchUp struct {
	sent       atomic.Int64
	stateBytes int64
	transfers  int
	givenUp    memberProblem

	// reached is the last entry that the member has, or will have with the state. The next append needs the term of that entry.
	reached  uint64
	keepsLog bool
	// goal is what was committed at the previous poll. A member that has reached it is up to date.
	goal uint64
	// installedAt is zero while the state is being sent.
	beganAt, installedAt time.Time
	stateIndex           uint64
}

// lostTime returns by how much the member is further behind than at the end of the transfer. Until it has appended after the state, it
// reports the position that it had before.
func (c *catchUp) lostTime(p *poll) time.Duration {
	if c.installedAt.IsZero() {
		return 0
	}
	if c.reached == c.stateIndex {
		return time.Since(c.installedAt)
	}
	return p.replication.lag(time.Now()) - c.transferTime()
}

func (c *catchUp) transferTime() time.Duration { return c.installedAt.Sub(c.beganAt) }

// catchUps follows the members to which this leader has sent its state, until they are up to date.
type catchUps struct {
	*core
	members *members
	space   *diskSpace

	// mu guards byMember and its elements. Only polls.mu is taken under it.
	mu       sync.Mutex
	byMember map[raft.ServerID]*catchUp
}

// watchedTransport tells catchUps of each state that raft sends.
type watchedTransport struct {
	votingTransport
	catchUps *catchUps
}

// InstallSnapshot implements raft.Transport. It returns once the member has installed the state.
func (t watchedTransport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress, request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse,
	state io.Reader,
) error {
	c := t.catchUps.begin(id, request)
	err := t.Transport.InstallSnapshot(id, target, request, response, countedReader{state, &c.sent})
	t.catchUps.endTransfer(c, err == nil && response.Success)
	return err
}

type countedReader struct {
	io.Reader
	bytes *atomic.Int64
}

func (r countedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.bytes.Add(int64(n))
	return n, err
}

func (all *catchUps) begin(id raft.ServerID, request *raft.InstallSnapshotRequest) *catchUp {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := &catchUp{
		stateBytes: request.Size, stateIndex: request.LastLogIndex, reached: request.LastLogIndex, goal: all.raft.CommitIndex(),
		transfers: 1, keepsLog: true, beganAt: time.Now(),
	}
	if earlier := all.byMember[id]; earlier != nil {
		c.transfers += earlier.transfers
		c.givenUp = earlier.givenUp
	}
	if all.byMember == nil {
		all.byMember = map[raft.ServerID]*catchUp{}
	}
	all.byMember[id] = c
	return c
}

func (all *catchUps) endTransfer(c *catchUp, isInstalled bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if isInstalled {
		c.installedAt = time.Now()
		return
	}
	c.keepsLog = false
	if c.sent.Load() < bufferedBytes { // raft keeps trying a member that is down
		c.transfers--
	}
}

func (all *catchUps) backlog(c *catchUp) uint64 {
	return max(all.raft.CommitIndex(), c.reached) - c.reached
}

// oldestNeeded returns the oldest entry that must stay in the log, or 0 if there is none.
func (all *catchUps) oldestNeeded() (index uint64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, c := range all.byMember {
		if c.keepsLog && (index == 0 || c.reached < index) {
			index = c.reached
		}
	}
	return index
}

// reviewRegularly runs until the node stops.
func (all *catchUps) reviewRegularly() {
	for sleep.For(all.ctx, min(all.config.pollInterval, spaceInterval)) == nil {
		all.review()
	}
}

// review follows each member's progress, and ends the keeping of entries once that is no longer needed, or no longer helps.
func (all *catchUps) review() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for id, c := range all.byMember {
		_, isMember := findServer(all.servers(), id)
		if !isMember || all.raft.State() != raft.Leader {
			delete(all.byMember, id)
			continue
		}
		p := all.members.polls.of(id)
		if p.report != nil && p.problem == "" {
			if p.report.CommitIndex >= c.goal {
				delete(all.byMember, id)
				continue
			}
			c.reached = max(c.reached, p.report.CommitIndex)
			c.goal = max(c.goal, p.commit)
		}
		if reason := all.whyGiveUp(c, &p); c.keepsLog && reason.message != "" {
			c.keepsLog = false
			c.givenUp = reason
			all.logger.Warn("the raft log is no longer kept for a member that is catching up",
				"node", peer.NameOf(id), "reason", reason.message)
		}
	}
}

// whyGiveUp returns the zero value while the entries should be kept.
// A stalled transfer is ended by the deadlines of its connection.
func (all *catchUps) whyGiveUp(c *catchUp, p *poll) memberProblem {
	// The log is only cut every few seconds, so this must happen well before the leader would reject writes.
	reserve := 2*all.config.DiskMinFree + all.config.LogMaxBytes
	switch free := all.space.freeBytes.Load(); {
	case free >= 0 && free < reserve:
		return memberProblem{problem.CatchUpNoSpace,
			fmt.Sprintf("the leader had less than %d MiB free for the entries written meanwhile", reserve>>20)}
	case c.installedAt.IsZero():
		return memberProblem{}
	case min(time.Since(p.respondedAt), time.Since(c.installedAt)) > catchUpPatience:
		return memberProblem{message: "it stopped responding"}
	case c.lostTime(p) > c.transferTime()+catchUpPatience:
		return memberProblem{problem.CatchUpTooSlow, "it stored entries more slowly than clients wrote them"}
	}
	return memberProblem{}
}

// progressOf returns the zero value unless the member is being sent the state, or the entries after it.
func (all *catchUps) progressOf(id raft.ServerID) CatchUp {
	all.mu.Lock()
	defer all.mu.Unlock()
	c := all.byMember[id]
	if c == nil || c.transfers == 0 {
		return CatchUp{}
	}
	p := all.members.polls.of(id)
	return CatchUp{
		SentBytes: c.sent.Load(), StateBytes: c.stateBytes, BacklogEntries: all.backlog(c), Transfers: c.transfers,
		FallsBehind: c.lostTime(&p) > fallingBehindBy, GivenUp: c.givenUp.message, givenUpCode: c.givenUp.code,
	}
}

// code returns the code of the most serious obstacle to catching up.
func (c CatchUp) code() problem.Code {
	switch {
	case c.givenUpCode != "":
		return c.givenUpCode
	case c.FallsBehind:
		return problem.CatchUpTooSlow
	case c.Transfers > 1:
		return problem.CatchUpRepeated
	}
	return problem.CatchingUp
}

// describe is the member's problem in the status.
func (c CatchUp) describe() string {
	text := fmt.Sprintf("is catching up: it has been sent the leader's state, and is %d entries behind", c.BacklogEntries)
	if c.SentBytes < c.StateBytes {
		text = fmt.Sprintf("is catching up: it has been sent %d of the %d MiB of the leader's state", c.SentBytes>>20, c.StateBytes>>20)
	}
	if c.FallsBehind {
		text += "; it falls further behind"
	}
	if c.Transfers > 1 {
		text += fmt.Sprintf("; this is transfer %d", c.Transfers)
	}
	if c.GivenUp != "" {
		text += "; the log was not kept for it, because " + c.GivenUp
	}
	return text
}
