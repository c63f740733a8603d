package datafile

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// maxCores limits the concurrent encodings, and so the memory of the row groups that are being encoded.
	maxCores = 4
	// idleAfter is how long a broker must be without produce requests before encoding may use all its cores.
	idleAfter = time.Second
)

// Cores limits how many row groups and files are encoded concurrently. Encoding uses half of the CPU cores while the broker serves
// producers, and all cores otherwise, up to maxCores. A Cores is safe for concurrent use.
type Cores struct {
	// units is the semaphore. Each encoding acquires idleUnits while the broker is idle, and busyUnits otherwise.
	units                *semaphore.Weighted
	idleUnits, busyUnits int64
	produced             func() uint64

	mu         sync.Mutex
	count      uint64
	producedAt time.Time // when a change of count was last seen; zero if never
}

// NewCores returns a limiter for a process with the given number of cores. produced returns the running count of produce requests.
func NewCores(cores int, produced func() uint64) *Cores {
	whileIdle := int64(min(cores, maxCores))
	whileBusy := int64(min(max(cores/2, 1), maxCores))
	// One semaphore enforces both limits. It has whileIdle * whileBusy units, so a weight of whileBusy admits whileIdle encodings, and a
	// weight of whileIdle admits whileBusy encodings.
	return &Cores{units: semaphore.NewWeighted(whileIdle * whileBusy), idleUnits: whileBusy, busyUnits: whileIdle, produced: produced}
}

// Acquire waits for a core. The caller must call release unless there is an error.
func (c *Cores) Acquire(ctx context.Context) (release func(), _ error) {
	units := c.busyUnits
	if c.isIdle() {
		units = c.idleUnits
	}
	return func() { c.units.Release(units) }, c.units.Acquire(ctx, units)
}

// isIdle reports whether the count of produce requests has been unchanged for idleAfter.
func (c *Cores) isIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if count := c.produced(); count != c.count {
		c.count = count
		c.producedAt = time.Now()
	}
	return time.Since(c.producedAt) >= idleAfter
}
