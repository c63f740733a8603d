package raftnode

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// steadyTimeout outlasts any stall of a busy machine, so a cluster with it keeps its leader.
const steadyTimeout = 20 * time.Second

func setTimeouts(c *Config, timeout time.Duration) {
	c.HeartbeatTimeout = timeout
	c.ElectionTimeout = timeout
	c.LeaderLeaseTimeout = timeout
	c.disableEarlyElections = timeout >= steadyTimeout // an early election would compete with the referee or the test
}

// steady is the default of the tests' nodes.
func steady(c *Config) { setTimeouts(c, steadyTimeout) }

// electing gives a cluster timeouts that pass during a test. It is for tests in which a leader that still runs must step
// down or be replaced. Such a test must allow for an election at any moment.
func electing(c *Config) { setTimeouts(c, time.Second) }

// neverElects has timers that end after the test: who leads does not wait for them.
func neverElects(c *Config) { setTimeouts(c, time.Hour) }

// referee starts the elections of a cluster that has steadyTimeout. Unlike a timer, it sees all nodes, so it never takes
// a slow leader for a dead one, and it does not wait when the leader is really gone.
type referee struct {
	mu    sync.Mutex
	nodes []*Node // all that were ever started
}

func (r *referee) watch(n *Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes = append(r.nodes, n)
}

// runReferee lasts until the test ends.
func (c *cluster) runReferee() {
	for sleep.For(c.t.Context(), 10*time.Millisecond) == nil {
		members := c.referee.members()
		if !isLeaderless(members) {
			continue
		}
		candidate := bestCandidate(members)
		if candidate != nil && candidate.config.HeartbeatTimeout == steadyTimeout {
			candidate.transport.Stand()
			sleep.For(c.t.Context(), 200*time.Millisecond) // raft takes the request in its own goroutine
		}
	}
}

// members are the running nodes that belong to a cluster.
func (r *referee) members() []*Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.nodes), func(n *Node) bool {
		return n.raft.State() == raft.Shutdown || !n.identity.Load().Joined
	})
}

// isLeaderless reports whether no node leads or stands for election. The nodes are read one after the other, so a
// transfer could pass unseen between two of them. It would raise a term.
func isLeaderless(nodes []*Node) bool {
	terms := func() (sum uint64) {
		for _, n := range nodes {
			sum += n.raft.CurrentTerm()
		}
		return sum
	}
	before := terms()
	allFollow := !slices.ContainsFunc(nodes, func(n *Node) bool { return n.raft.State() != raft.Follower })
	return allFollow && terms() == before
}

// bestCandidate returns a voter that will win an election, or nil if there is none.
func bestCandidate(nodes []*Node) *Node {
	for _, candidate := range nodes {
		all := voters(candidate.servers())
		isVoter := func(n *Node) bool {
			return slices.ContainsFunc(all, func(s raft.Server) bool { return s.ID == n.id() })
		}
		votes := 0
		for _, n := range nodes {
			if isVoter(n) && !n.closing.Load() && wouldVote(n, candidate) {
				votes++
			}
		}
		if isVoter(candidate) && !candidate.closing.Load() && votes > len(all)/2 {
			return candidate
		}
	}
	return nil
}

// wouldVote compares the terms and logs of two nodes as raft does.
func wouldVote(voter, candidate *Node) bool {
	voterTerm, voterErr := voter.log.LastTerm()
	candidateTerm, candidateErr := candidate.log.LastTerm()
	if voterErr != nil || candidateErr != nil || voter.raft.CurrentTerm() > candidate.raft.CurrentTerm() {
		return false
	}
	return cmp.Or(cmp.Compare(candidateTerm, voterTerm), cmp.Compare(candidate.raft.LastIndex(), voter.raft.LastIndex())) >= 0
}
