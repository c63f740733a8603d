package raftnode

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// An early election replaces a leader that has crashed (leader_crash.go). hashicorp/raft can start an election on demand only as in a
// leadership transfer, which skips the pre-vote, and in which voters ignore that they have a leader. The witnesses of the crash therefore
// hold their own pre-vote first, by polling the other voters.
//
// No safety property depends on this file. The election itself is an ordinary Raft election, and reads use no lease.

const (
	// minCrashPollWait is how long the first poll waits for a voter that does not respond. Later polls wait as long as the campaign
	// has lasted, which allows for slow links.
	minCrashPollWait = 25 * time.Millisecond
	// deferToRivalFor is how long a voter does not stand after a better candidate has polled it.
	deferToRivalFor = 100 * time.Millisecond
)

// earlyElections detects that the leader has crashed, and then chooses the one voter that starts an election.
type earlyElections struct {
	*core
	leadership *leadership
	members    *members

	inbound      inboundConns
	disconnected chan struct{} // signals that the leader's last raft connection has closed

	// mu guards the fields below. It is never held while waiting, and only inbound.mu is taken under it.
	mu         sync.Mutex
	witnessed  leaderInfo // the leader whose crash this node has seen; zero unless campaign is running
	stoodAfter uint64     // the term of the last leader after whose crash this node stood for election
	deferUntil time.Time  // see deferToRivalFor
}

func newEarlyElections(c *core, l *leadership, m *members) *earlyElections {
	return &earlyElections{core: c, leadership: l, members: m, disconnected: make(chan struct{}, 1)}
}

// candidateRank orders voters by their logs, as Raft's votes do. The ID breaks ties.
type candidateRank struct {
	LastTerm  uint64        `json:"last_term"`
	LastIndex uint64        `json:"last_index"`
	ID        raft.ServerID `json:"id"`
}

func (r candidateRank) isAbove(other candidateRank) bool {
	return cmp.Or(cmp.Compare(r.LastTerm, other.LastTerm), cmp.Compare(r.LastIndex, other.LastIndex), cmp.Compare(r.ID, other.ID)) > 0
}

// crashPoll is a witness's request for a pre-vote.
type crashPoll struct {
	Term      uint64        `json:"term"` // of the leader that has crashed
	Candidate candidateRank `json:"candidate"`
}

// crashVote is the response to a crashPoll. It is empty from a voter that neither supports nor opposes the candidate.
type crashVote string

const (
	// crashVoteGranted means that the voter has lost the leader too, and would vote for the candidate.
	crashVoteGranted crashVote = "granted"
	// crashVoteVeto means that the voter is a better candidate, or that an election has already begun.
	crashVoteVeto crashVote = "veto"
)

// ownRank returns this node's rank. It fails if the log cannot be read.
func (e *earlyElections) ownRank() (candidateRank, error) {
	term, err := e.log.LastTerm()
	return candidateRank{LastTerm: term, LastIndex: e.raft.LastIndex(), ID: e.id()}, err
}

// campaign polls the other voters until this node has stood for election, follows a leader again, or ctx is done.
func (e *earlyElections) campaign(ctx context.Context, crashed leaderInfo) {
	rank, err := e.ownRank()
	_, isVoter := findServer(voters(e.servers()), e.id())
	if err != nil || !isVoter || e.transport.IsMute() { // a muted node cannot request votes
		return
	}
	e.setWitnessed(crashed)
	defer e.setWitnessed(leaderInfo{})
	began := time.Now()
	for attempt := 0; e.isDisconnectedFrom(crashed); attempt++ {
		wait := max(minCrashPollWait, time.Since(began))
		if e.winsPreVote(ctx, crashPoll{crashed.term, rank}, wait) && ctx.Err() == nil && e.stand(crashed) {
			e.logger.Info("the leader has crashed; starting an early election", "leader", peer.NameOf(crashed.id), "term", crashed.term)
			return
		}
		if crashCheckBackoff.Wait(ctx, attempt) != nil {
			return
		}
	}
}

func (e *earlyElections) setWitnessed(crashed leaderInfo) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.witnessed = crashed
}

// winsPreVote polls the other voters once, and waits at most wait for their responses. It reports whether a quorum, counting this node,
// has granted the pre-vote without any veto. A node of release 0.8.0 rejects the verb, and thus abstains.
func (e *earlyElections) winsPreVote(ctx context.Context, poll crashPoll, wait time.Duration) bool {
	// The poll is cancelled rather than given a deadline, so that a slow handshake completes and serves the next poll: see askPooled.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(wait, cancel).Stop()
	all := voters(e.servers())
	votes := inParallel(e.otherServers(all), func(s raft.Server) crashVote {
		response, _ := e.members.askPooled(ctx, s.ID, controlRequest{Verb: verbCrashPoll, CrashPoll: poll}) // an error is an abstention
		return response.CrashVote
	})
	granted := 1 + count(votes, func(v crashVote) bool { return v == crashVoteGranted })
	return granted > len(all)/2 && !slices.Contains(votes, crashVoteVeto)
}

// vote responds to another voter's poll.
func (e *earlyElections) vote(poll crashPoll) crashVote {
	rank, err := e.ownRank()
	if err != nil {
		return ""
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	leader := e.leadership.knownLeader()
	isWitness := e.witnessed.term == poll.Term && e.isDisconnectedFrom(e.witnessed)
	isBetter := rank.isAbove(poll.Candidate)
	switch {
	case leader.term > poll.Term || e.stoodAfter == poll.Term || (isWitness && isBetter):
		return crashVoteVeto
	case isBetter:
		return ""
	}
	// Invariant: of two witnesses that can reach each other, only one stands. The better one polls the other first. Under mu, the other
	// has either stood already and vetoes, or defers from now on, even if it becomes a witness only later. Two candidates could split
	// the votes, which would cost a whole election timeout.
	e.deferUntil = time.Now().Add(deferToRivalFor)
	// A voter that knows no leader would grant raft's own pre-vote too.
	if isWitness || leader.id == "" {
		return crashVoteGranted
	}
	return ""
}

// stand makes this node a candidate, at most once for the term of a crashed leader, and reports whether it did. A second candidacy
// would depose the winner of the first.
func (e *earlyElections) stand(crashed leaderInfo) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	isFirstCandidacy := e.stoodAfter != crashed.term && e.isDisconnectedFrom(crashed)
	if !isFirstCandidacy || time.Now().Before(e.deferUntil) {
		return false
	}
	// The request must not wait for raft's main loop. That loop may be storing a vote for another candidate, or hang on the disk until
	// long after the election.
	if !e.transport.TryStand() {
		return false
	}
	e.stoodAfter = crashed.term
	return true
}
