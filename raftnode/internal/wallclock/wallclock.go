// Package wallclock reads the wall clock that stamps log entries, and notices when it was set.
package wallclock

import (
	"sync"
	"time"
)

// Clock is the clock that stamps entries, held against the monotonic one, which
// nobody can set.
type Clock struct {
	read      func() time.Time
	tolerance time.Duration // what both may differ by, from one reference to the next

	mu     sync.Mutex
	began  time.Time     // of the time for which both have agreed: the start, or the last jump
	jump   time.Duration // by how much the wall clock was set then; 0: not since the start
	at     time.Time     // of the reference
	wallMs int64         // what the wall clock said then
}

// referenceAge is how old a reference becomes. A clock that is slewed moves by half a
// thousandth at most, so it never comes near the tolerance.
const referenceAge = time.Minute

// New returns a Clock that takes the time from read. A change of more than tolerance counts as a jump.
func New(read func() time.Time, tolerance time.Duration) *Clock {
	c := &Clock{read: read, tolerance: tolerance, began: time.Now()}
	c.at = c.began
	c.wallMs = read().UnixMilli()
	return c
}

// Now is the time in Unix ms. Each reading notices a jump before anybody uses it.
func (c *Clock) Now() int64 {
	ms, _, _ := c.Read()
	return ms
}

// Read returns the time, for how long the wall clock has agreed with the monotonic one, and the
// size of the jump before that.
func (c *Clock) Read() (ms int64, steady, jump time.Duration) {
	before := time.Now()
	ms = c.read().UnixMilli()
	at := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if at.Sub(before) > time.Second { // held up between the two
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

// JustSet says whether the clock was set so lately that the state may lack entries which
// were stamped before.
func (c *Clock) JustSet() bool {
	_, steady, jump := c.Read()
	return jump != 0 && steady < 10*time.Second
}
