package raftlog

import (
	"sync"
	"time"
)

// slowness watches appends to raft's log, of which raft makes one at a time: how long
// slow ones have lasted, without one in between that was not slow.
type slowness struct {
	slow time.Duration // from which on a write is slow; 0: none ever is

	mu      sync.Mutex
	began   time.Time // of the write in progress
	lasting time.Duration
	slowAt  time.Time // when a slow write last ended; forget keeps it
}

func (p *slowness) begin(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.began = now
}

func (p *slowness) end(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if took := now.Sub(p.began); p.isSlow(took) {
		p.lasting += took
		p.slowAt = now
	} else {
		p.lasting = 0
	}
	p.began = time.Time{}
}

func (p *slowness) isSlow(took time.Duration) bool { return p.slow > 0 && took >= p.slow }

// forget begins anew: a new leader has its whole time.
func (p *slowness) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lasting = 0
}

// run is how long the latest writes were slow, each of them, the one in progress
// included; hangs is how much of that is the latter.
func (p *slowness) run(now time.Time) (run, hangs time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.began.IsZero() {
		if took := now.Sub(p.began); p.isSlow(took) {
			hangs = took
		}
	}
	return p.lasting + hangs, hangs
}

// wasSlowWithin includes the write in progress.
func (p *slowness) wasSlowWithin(now time.Time, within time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Sub(p.slowAt) < within || (!p.began.IsZero() && p.isSlow(now.Sub(p.began)))
}
