package raftnode

import (
	"cmp"
	"time"

	"github.com/cpnode/cpnode/internal/health/problem"
)

// unfitReason is a reason why this node should not be the leader.
type unfitReason struct {
	kind    unfitKind
	message string // for operators
	// mustMute means that a leadership transfer cannot work, because raft or the state machine is blocked. The node
	// mutes its transport instead.
	mustMute bool
}

// unfitKind classifies an unfitReason. Its values appear in reports and as a metric label.
type unfitKind string

const (
	unfitHangs unfitKind = "disk_hangs"
	unfitSlow  unfitKind = "disk_slow"
	unfitStuck unfitKind = "stuck"
	unfitSpace unfitKind = "space"
	unfitClock unfitKind = "clock"
	unfitState unfitKind = "state"

	unfitUnreachable unfitKind = "unreachable"
)

var unfitKinds = []unfitKind{unfitHangs, unfitSlow, unfitStuck, unfitSpace, unfitClock, unfitState, unfitUnreachable}

// code returns the code with which the status reports the kind.
func (k unfitKind) code() problem.Code {
	switch k {
	case unfitHangs:
		return problem.DiskHung
	case unfitSlow:
		return problem.DiskSlow
	case unfitSpace:
		return problem.DiskLow
	case unfitState:
		return problem.StateCorrupt
	case unfitUnreachable:
		return problem.RaftPortUnreachable
	}
	return problem.NodeOther
}

// problem returns the reason as a problem for the status. A nil reason is no problem.
func (r *unfitReason) problem() memberProblem {
	if r == nil {
		return memberProblem{}
	}
	return memberProblem{r.kind.code(), r.message}
}

// checkFitness returns the most serious reason why this leader should yield, or nil.
func (h *health) checkFitness(now time.Time) *unfitReason {
	return cmp.Or(h.checkDiskHang(now), h.checkProgress(now), h.checkHost(now), h.checkClock(), h.checkReachability())
}

// checkHost runs the checks that apply to followers too: a hung or slow disk, a missing state, and lack of space. It
// returns the first that fails, or nil.
func (h *health) checkHost(now time.Time) *unfitReason {
	if hangs := h.checkDiskHang(now); hangs != nil {
		return hangs
	}
	if m := h.missingState.Load(); m != nil {
		return &unfitReason{unfitState, m.reason(), false}
	}
	if run, _ := h.log.Slow(now); h.config.LeaderSlowDisk > 0 && run >= h.config.LeaderSlowDisk {
		return &unfitReason{unfitSlow, "writes to the raft log are persistently slow", false}
	}
	if low := h.space.shortageReason(); low != "" { // another node may have space
		return &unfitReason{unfitSpace, low, false}
	}
	return nil
}

// checkDiskHang returns a reason if a write to the raft log hangs. Such a write blocks raft's main loop, so the node
// must mute itself.
func (h *health) checkDiskHang(now time.Time) *unfitReason {
	if h.diskHangs(now) {
		return &unfitReason{unfitHangs, "a write to the raft log hangs", true}
	}
	return nil
}

// checkProgress returns a reason if this leader has made no progress for LeaderSlowDisk although work is pending. That
// happens when raft accepts no entries, when the disks of a quorum hang, or when establishLeadership does not finish.
// Only the monitor goroutine may call it.
func (h *health) checkProgress(now time.Time) *unfitReason {
	waiting := h.leadership.activeTerm() == nil || h.inFlight.any()
	stuck := h.progress.stalledFor(now, h.raft.CommitIndex()+h.fsm.Applied(), waiting)
	if h.config.LeaderSlowDisk > 0 && stuck >= h.config.LeaderSlowDisk {
		return &unfitReason{unfitStuck, "entries are pending, and none has been committed for too long", true}
	}
	// If only the state file hangs, raft goes on committing until its queue to the state is full, but no write gets its result.
	unapplied := h.applyProgress.stalledFor(now, h.fsm.Applied(), !h.hasApplied(h.raft.CommitIndex()))
	if h.config.LeaderSlowDisk > 0 && unapplied >= h.config.LeaderSlowDisk {
		return &unfitReason{unfitStuck, "entries are committed, and none has been applied for too long", true}
	}
	return nil
}

// diskHangs reports whether the append in progress on the raft log has already taken LeaderSlowDisk.
func (h *health) diskHangs(now time.Time) bool {
	_, hangs := h.log.Slow(now)
	return h.config.LeaderSlowDisk > 0 && hangs >= h.config.LeaderSlowDisk
}

// checkClock returns a reason if this node's clock is known to disagree with a quorum. Clocks that are merely unknown
// are no reason to yield.
func (h *health) checkClock() *unfitReason {
	if why, skewed := h.clocks.skewProblem(); skewed {
		return &unfitReason{unfitClock, why, false}
	}
	return nil
}
