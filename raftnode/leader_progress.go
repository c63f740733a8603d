package raftnode

import (
	"sync"
	"time"
)

// progress measures how long a leader has been stalled.
type progress struct {
	mark  uint64    // a counter that advances with each committed or applied entry
	since time.Time // when mark last advanced, or nothing was pending

	// mu guards the two fields below, which proposing goroutines write. No other lock is taken under it. Only the
	// monitor goroutine uses the fields above.
	mu           sync.Mutex
	firstFailure time.Time // first of the consecutive failed proposals; zero after a success
	lastFailure  time.Time // last of them
}

// stalledFor returns how long mark has stayed the same while work was waiting, or how long raft has been failing every
// proposal, whichever is longer. Only the monitor goroutine may call it.
func (p *progress) stalledFor(now time.Time, mark uint64, waiting bool) time.Duration {
	if !waiting || mark != p.mark || p.since.IsZero() {
		p.mark = mark
		p.since = now
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(now.Sub(p.since), p.lastFailure.Sub(p.firstFailure))
}

// recordProposal records whether raft committed a proposal. A blocked raft fails all of them with a timeout, and between
// those nothing may be in flight, so mark alone would not show the stall.
func (p *progress) recordProposal(now time.Time, committed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case committed:
		p.firstFailure = time.Time{}
		p.lastFailure = time.Time{}
	case p.firstFailure.IsZero():
		p.firstFailure = now
		p.lastFailure = now
	default:
		p.lastFailure = now
	}
}

// reset discards the measurements. Only the monitor goroutine may call it.
func (p *progress) reset() {
	p.since = time.Time{}
	p.recordProposal(time.Time{}, true)
}
