package raftnode

import (
	"sync"
	"time"
)

// maxThrottlePause bounds how long a background entry is delayed.
const maxThrottlePause = 20 * time.Millisecond

// writeThrottle spaces out background entries, which are those of background operations and the continuations of long writes. While
// other writes are being proposed too, each such entry waits as long as the previous one took. Background work then takes at most
// half of the time. That also halves the changes that background work adds to each store transaction, which matters because all
// writes stall while one is committed.
type writeThrottle struct {
	// mu guards the fields below, which describe the last background entry. No other lock is taken under it.
	mu     sync.Mutex
	number uint64 // its sequence number from inFlight.add; 0 if there was none
	took   time.Duration
	ended  time.Time
}

// pause returns how long to delay a background entry. latest is the sequence number of the last entry of any kind.
func (p *writeThrottle) pause(now time.Time, latest uint64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	// If nothing else was proposed since the last background entry, there is nobody to make room for.
	if p.number == latest {
		return 0
	}
	return max(0, min(p.took, maxThrottlePause)-now.Sub(p.ended))
}

// record records a background entry that has finished.
func (p *writeThrottle) record(number uint64, began, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.number = number
	p.took = now.Sub(began)
	p.ended = now
}

// throttle delays a background entry as writeThrottle requires. It returns early if the caller gives up or the node
// stops.
func (p *proposer) throttle() {
	d := p.node.throttle.pause(time.Now(), p.node.inFlight.latest())
	if d == 0 {
		return
	}
	pause := time.NewTimer(d)
	defer pause.Stop()
	select {
	case <-pause.C:
	case <-p.ctx.Done():
	case <-p.node.ctx.Done():
	}
}
