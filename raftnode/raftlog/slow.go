package raftlog

import (
	"sync"
	"time"
)

// slowTracker measures how long appends to the log have been continuously slow. raft makes only one append at a time.
type slowTracker struct {
	threshold time.Duration // duration from which an append is slow; 0 means never

	// mu guards the fields below. It is not held during the append, so a hung disk does not block the health checks. No
	// other lock is taken under it.
	mu          sync.Mutex
	began       time.Time     // start of the append in progress; zero if there is none
	streakTotal time.Duration // total duration of the latest consecutive slow appends
	slowAt      time.Time     // when a slow append last ended; reset keeps it
}

// begin records the start of an append.
func (p *slowTracker) begin(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began = now
}

// end records the end of an append. A fast one ends the streak of slow ones.
func (p *slowTracker) end(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if took := now.Sub(p.began); p.isSlow(took) {
		p.streakTotal += took
		p.slowAt = now
	} else {
		p.streakTotal = 0
	}
	p.began = time.Time{}
}

func (p *slowTracker) isSlow(took time.Duration) bool { return p.threshold > 0 && took >= p.threshold }

// reset ends the streak, so that earlier slowness does not count against a new leader.
func (p *slowTracker) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.streakTotal = 0
}

// streak returns the total duration of the latest consecutive slow appends, including the one in progress. hangs is the
// duration of the one in progress if that is already slow, and otherwise 0.
func (p *slowTracker) streak(now time.Time) (run, hangs time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.began.IsZero() {
		if took := now.Sub(p.began); p.isSlow(took) {
			hangs = took
		}
	}
	return p.streakTotal + hangs, hangs
}

// wasSlowWithin reports whether a slow append ended within the given time, or is in progress.
func (p *slowTracker) wasSlowWithin(now time.Time, within time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Sub(p.slowAt) < within || (!p.began.IsZero() && p.isSlow(now.Sub(p.began)))
}
