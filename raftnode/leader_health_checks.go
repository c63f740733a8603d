package raftnode

import (
	"cmp"
	"time"
)

// unfit is a reason for this node not to lead.
type unfit struct {
	kind unfitKind
	why  string
	// mute: raft cannot be asked to hand over, or does not.
	mute bool
}

// unfitKind is the label of a metric.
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

// unfit is why this leader should not lead, nil while it should.
func (h *health) unfit(now time.Time) *unfit {
	return cmp.Or(h.hangUnfit(now), h.stuckUnfit(now), h.hostUnfit(now), h.clockUnfit(), h.unreachableUnfit())
}

// hostUnfit is what can be said of a follower as well.
func (h *health) hostUnfit(now time.Time) *unfit {
	if hangs := h.hangUnfit(now); hangs != nil {
		return hangs
	}
	if m := h.missing.Load(); m != nil {
		return &unfit{unfitState, m.reason(), false}
	}
	if run, _ := h.log.Slow(now); h.config.LeaderSlowDisk > 0 && run >= h.config.LeaderSlowDisk {
		return &unfit{unfitSlow, "writes to the raft log are persistently slow", false}
	}
	if low := h.space.low(); low != "" { // another node may have space
		return &unfit{unfitSpace, low, false}
	}
	return nil
}

// hangUnfit: a write that hangs holds raft's main loop, which then cannot hand over.
func (h *health) hangUnfit(now time.Time) *unfit {
	if h.diskHangs(now) {
		return &unfit{unfitHangs, "a write to the raft log hangs", true}
	}
	return nil
}

// stuckUnfit says that this leader gets nowhere: a raft that takes nothing, a
// majority's disks that hang, a take-over that does not succeed. One goroutine calls
// it.
func (h *health) stuckUnfit(now time.Time) *unfit {
	waiting := h.leadership.leading() == nil || h.inFlight.any()
	stuck := h.progress.stuck(now, h.raft.CommitIndex()+h.fsm.Applied(), waiting)
	if h.config.LeaderSlowDisk > 0 && stuck >= h.config.LeaderSlowDisk {
		return &unfit{unfitStuck, "entries are pending, and none has been committed for too long", true}
	}
	// If only the state file hangs, raft goes on committing until its queue to the state is full, but no write gets its result.
	unapplied := h.applying.stuck(now, h.fsm.Applied(), !h.caughtUp(h.raft.CommitIndex()))
	if h.config.LeaderSlowDisk > 0 && unapplied >= h.config.LeaderSlowDisk {
		return &unfit{unfitStuck, "entries are committed, and none has been applied for too long", true}
	}
	return nil
}

// diskHangs says that a write to the raft log has taken too long already.
func (h *health) diskHangs(now time.Time) bool {
	_, hangs := h.log.Slow(now)
	return h.config.LeaderSlowDisk > 0 && hangs >= h.config.LeaderSlowDisk
}

func (h *health) clockUnfit() *unfit {
	if why, off := h.clocks.problem(); off {
		return &unfit{unfitClock, why, false}
	}
	return nil
}
