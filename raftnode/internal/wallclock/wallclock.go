// Package wallclock reads the wall clock that timestamps log entries, and detects when it jumps.
package wallclock

import (
	"sync"
	"time"
)

// Clock is a wall clock that detects jumps by comparing itself with the monotonic clock, which cannot be set. It keeps a
// reference reading of both, and checks that they have advanced by the same amount since. It is safe for concurrent use.
type Clock struct {
	read      func() time.Time
	tolerance time.Duration // how far the two clocks may drift apart since the reference

	// mu guards the fields below. No other lock is taken under it.
	mu     sync.Mutex
	began  time.Time     // time of the last jump, or of New if there was none
	jump   time.Duration // size of the last jump; 0 if there was none
	at     time.Time     // monotonic time of the reference
	wallMs int64         // wall clock time of the reference
}

// referenceAge is how often the reference is renewed, so that gradual adjustments do not add up to a jump. A clock that
// is slewed drifts by at most 0.05%, which in this time stays far below the tolerance.
const referenceAge = time.Minute

// New returns a Clock that takes the time from read. A change of more than tolerance counts as a jump.
func New(read func() time.Time, tolerance time.Duration) *Clock {
	c := &Clock{read: read, tolerance: tolerance, began: time.Now()}
	c.at = c.began
	c.wallMs = read().UnixMilli()
	return c
}

// Now returns the time in Unix milliseconds. Each reading checks for a jump, so a jump is recorded before anyone can use
// the new time.
func (c *Clock) Now() int64 {
	ms, _, _ := c.Read()
	return ms
}

// Read returns the time in Unix milliseconds, how long the clock has run without a jump, and the size of the last jump,
// which is 0 if there was none.
func (c *Clock) Read() (ms int64, steady, jump time.Duration) {
	before := time.Now()
	ms = c.read().UnixMilli()
	at := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if at.Sub(before) > time.Second { // the goroutine was paused between the readings, so they cannot be compared
		return ms, at.Sub(c.began), c.jump
	}
	passed := at.Sub(c.at)
	moved := time.Duration(ms-c.wallMs)*time.Millisecond - passed
	if moved.Abs() > c.tolerance {
		c.began = at
		c.jump = moved
	}
	if moved.Abs() > c.tolerance || passed > referenceAge {
		c.at = at
		c.wallMs = ms
	}
	return ms, at.Sub(c.began), c.jump
}

// JustSet reports whether the clock jumped within the last ten seconds. Entries that were stamped before the jump may
// then not be visible in the state yet.
func (c *Clock) JustSet() bool {
	_, steady, jump := c.Read()
	return jump != 0 && steady < 10*time.Second
}
