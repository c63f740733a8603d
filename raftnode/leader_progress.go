package raftnode

import (
	"sync"
	"time"
)

// progress knows how long a leader has got nowhere.
type progress struct {
	mark  uint64 // moves with every entry committed or applied
	since time.Time

	mu      sync.Mutex
	refused time.Time // first of the refusals without a success in between
	latest  time.Time // and the last one
}

// stuck is how long something has waited while mark stood still, or for how long
// raft has refused every entry. One goroutine calls it.
func (p *progress) stuck(now time.Time, mark uint64, waiting bool) time.Duration {
	if !waiting || mark != p.mark || p.since.IsZero() {
		p.mark = mark
		p.since = now
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(now.Sub(p.since), p.latest.Sub(p.refused))
}

// outcome notes whether raft took an entry: one that hangs refuses all of them.
func (p *progress) outcome(now time.Time, taken bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case taken:
		p.refused = time.Time{}
		p.latest = time.Time{}
	case p.refused.IsZero():
		p.refused = now
		p.latest = now
	default:
		p.latest = now
	}
}

// forget begins anew.
func (p *progress) forget() {
	p.since = time.Time{}
	p.outcome(time.Time{}, true)
}
