package raftlog

import (
	"slices"
	"sync"
	"time"
)

const (
	// sampledAppends is how many of the latest appends the typical one is taken from.
	sampledAppends = 9
	// bytesPerLimit is the size for which an append may take the peers' limit once more. A follower that catches up gets larger appends
	// than its peers, and its disk must not look slow for that.
	bytesPerLimit = 4 << 20
)

// slowTracker measures how long appends to the log have been continuously slow. raft makes only one append at a time.
type slowTracker struct {
	threshold time.Duration // duration from which any append is slow; 0 means never

	// mu guards the fields below. It is not held during the append, so a hung disk does not block the health checks. No
	// other lock is taken under it.
	mu          sync.Mutex
	peersLimit  time.Duration // duration from which a small append is slow beside those of the other nodes; 0 if unknown
	began       time.Time     // start of the append in progress; zero if there is none
	bytes       int           // of that append
	streakTotal time.Duration // total duration of the latest consecutive slow appends
	slowAt      time.Time     // when a slow append last ended; reset keeps it
	latest      [sampledAppends]time.Duration
	appends     int
}

// begin records the start of an append.
func (p *slowTracker) begin(now time.Time, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began = now
	p.bytes = bytes
}

// end records the end of an append. A fast one ends the streak of slow ones.
func (p *slowTracker) end(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	took := now.Sub(p.began)
	if p.isSlow(took) {
		p.streakTotal += took
		p.slowAt = now
	} else {
		p.streakTotal = 0
	}
	p.began = time.Time{}
	p.latest[p.appends%sampledAppends] = took
	p.appends++
}

// isSlow judges the append in progress. It needs mu.
func (p *slowTracker) isSlow(took time.Duration) bool {
	limit := p.threshold
	if p.peersLimit > 0 {
		limit = min(limit, p.peersLimit*time.Duration(bytesPerLimit+p.bytes)/bytesPerLimit)
	}
	return limit > 0 && took >= limit
}

func (p *slowTracker) setPeersLimit(limit time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.peersLimit = limit
}

// typical returns the median duration of the latest appends, which is at least 1 ns, or 0 if there have been none.
func (p *slowTracker) typical() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.appends == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(p.latest[:min(p.appends, sampledAppends)]))
	return max(sorted[len(sorted)/2], 1)
}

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
