package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// freshness bounds the staleness of this node's state. If the leader reported a commit index at some time, and the state
// has reached that index, then the state is at most as old as that report.
type freshness struct {
	hasApplied func(commit uint64) bool // reports whether the state has everything up to commit

	// mu guards the fields below. applied is called under it, and takes only locks of the log and the store.
	mu      sync.Mutex
	at      time.Time    // time of the newest report that the state has reached
	pending commitReport // the oldest report that it has not reached; newer ones are dropped
	latest  uint64       // the highest commit index that was reported
}

// commitReport is a commit index from the leader, with its time of arrival.
type commitReport struct {
	commit uint64
	at     time.Time
}

// observe records the commit index of an incoming AppendEntries RPC, unless that is from a term before term. Heartbeats
// are ignored: they carry no commit index, and only show that the leader is alive.
func (f *freshness) observe(rpc *raft.RPC, term uint64) {
	m, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || m.Term < term || m.LeaderCommitIndex == 0 {
		return
	}
	f.recordCommit(m.LeaderCommitIndex)
}

// recordCommit records that commit is the leader's commit index now, and reports whether the state has reached it. The
// leader calls it with its own commit index.
func (f *freshness) recordCommit(commit uint64) (holds bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	f.latest = max(f.latest, commit)
	f.resolvePending()
	holds = f.hasApplied(commit)
	if holds {
		f.at = now
	} else if f.pending.commit == 0 {
		// Only the oldest unreached report is kept. If each new one replaced it, a state that is always slightly behind
		// would never reach any.
		f.pending = commitReport{commit: commit, at: now}
	}
	return holds
}

// leaderCommit returns the highest commit index that a leader has reported. It can exceed raft's own commit index, which
// on a follower is capped at the end of its log.
func (f *freshness) leaderCommit() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latest
}

// resolvePending advances f.at if the state has reached the pending report. The caller must hold f.mu.
func (f *freshness) resolvePending() {
	if f.pending.commit != 0 && f.hasApplied(f.pending.commit) {
		f.at = f.pending.at
		f.pending = commitReport{}
	}
}

// staleness returns an upper bound on the age of the state, or Unknown if it has not reached any report yet.
func (f *freshness) staleness() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.resolvePending()
	if f.at.IsZero() {
		return Unknown
	}
	return time.Since(f.at)
}
