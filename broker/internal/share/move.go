package share

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// The times of a move are in lock durations, since a group sets those by how long its jobs take.
const (
	// shortJobsPerLock says that a job is short for a fifteenth of the lock duration: 2 s by default.
	shortJobsPerLock = 15
	// movePatience is for how many lock durations a move lets long jobs begin: 5 minutes by default. One more ends all locks
	// that are not renewed.
	movePatience = 10
	// handOverPoll is how often a broker that leaves checks its locks.
	handOverPoll = 20 * time.Millisecond
)

// move is a partition that another broker leads now, and that stays pinned here until its locks have ended. All groups move
// together, because Metadata can name only one broker to a client that is in several.
type move struct {
	holder     *Holder
	log        ops.LogRef
	since      time.Time
	partitions []*partition
	// paused stops new locks, so that the present ones are the last.
	paused bool
}

// displace makes a partition part of a move. The caller then advances that.
func (p *partition) displace() {
	if p.move != nil {
		return
	}
	h := p.group.holder
	if h.moves[p.log] == nil {
		h.moves[p.log] = &move{holder: h, log: p.log, since: time.Now()}
	}
	p.move = h.moves[p.log]
	p.move.partitions = append(p.move.partitions, p)
}

// leaveMove is for a partition that is forgotten, or that this broker leads again.
func (p *partition) leaveMove() {
	m := p.move
	if m == nil {
		return
	}
	p.move = nil
	m.partitions = slices.DeleteFunc(m.partitions, func(other *partition) bool { return other == p })
	if len(m.partitions) == 0 {
		delete(m.holder.moves, m.log)
	}
}

// isPaused reports whether the partition gives out no records, because it is about to move.
func (p *partition) isPaused() bool {
	h := p.group.holder
	return h.leaving || h.paused || (p.move != nil && p.move.paused)
}

// isBusy reports whether the partition has a lock, a change that is not stored, or dead letters that are about to be.
func (p *partition) isBusy() bool {
	isWriting := p.unstored != nil || p.inFlight != nil || p.archiver.isAdvancing()
	return isWriting || slices.ContainsFunc(p.window.runs, func(r run) bool { return r.state == acquired })
}

// hasLongJob reports whether a lock is so old that a short pause is unlikely to outlast it.
func (p *partition) hasLongJob() bool {
	lockedBefore := time.Now().Add(-p.group.settings.LockDuration / shortJobsPerLock)
	return slices.ContainsFunc(p.window.runs, func(r run) bool { return r.state == acquired && r.since.Before(lockedBefore) })
}

// advance finishes a move if it can or must. Otherwise it pauses delivery while only short jobs run. Waiting for a long job
// would leave all other members without work, so delivery then goes on, until movePatience is over.
func (m *move) advance() {
	var lock time.Duration
	for _, p := range m.partitions {
		lock = max(lock, p.group.settings.LockDuration)
	}
	age := time.Since(m.since)
	if m.isIdle() || age > (movePatience+1)*lock {
		m.finish()
		return
	}
	m.paused = age > movePatience*lock || !slices.ContainsFunc(m.partitions, (*partition).hasLongJob)
	for _, p := range m.partitions {
		p.offer()
	}
}

func (m *move) isIdle() bool { return !slices.ContainsFunc(m.partitions, (*partition).isBusy) }

// finish forgets the partitions, which removes their pins.
func (m *move) finish() {
	for _, p := range slices.Clone(m.partitions) {
		p.forget()
	}
}

// HandOver is for a broker that is about to leave. It stops giving out records for good, and waits until all locks have ended
// and their outcome is stored, or until ctx ends.
func (h *Holder) HandOver(ctx context.Context) {
	h.mu.Lock()
	h.leaving = true
	h.mu.Unlock()
	for h.isBusy() && sleep.For(ctx, handOverPoll) == nil {
		continue
	}
}

// Pause stops giving out records until Resume. It reports whether all locks have ended, and their outcome is stored.
func (h *Holder) Pause() (idle bool) {
	h.mu.Lock()
	h.paused = true
	h.mu.Unlock()
	return !h.isBusy()
}

// Resume ends a Pause, but not a HandOver.
func (h *Holder) Resume() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.paused = false
	for _, g := range h.groups {
		for _, p := range g.partitions {
			p.offer()
		}
	}
}

func (h *Holder) isBusy() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, g := range h.groups {
		for _, p := range g.partitions {
			if p.isBusy() {
				return true
			}
		}
	}
	return false
}
