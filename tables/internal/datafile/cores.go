package datafile

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// maxCores also bounds the memory of the row groups that are being encoded.
	maxCores = 4
	// idleAfter is how long a broker must have had no produce request before its other cores are used.
	idleAfter = time.Second
)

// Cores bounds how many row groups and files are encoded at once: on half of the cores, and on all while no producer needs them. It is
// safe for concurrent use.
type Cores struct {
	// Encoding takes idleUnits or busyUnits of these.
	units                *semaphore.Weighted
	idleUnits, busyUnits int64
	produced             func() uint64

	mu         sync.Mutex
	count      uint64
	producedAt time.Time // when count was seen to change
}

// NewCores takes the number of the process's cores, and a count of its produce requests.
func NewCores(cores int, produced func() uint64) *Cores {
	whileIdle := int64(min(cores, maxCores))
	whileBusy := int64(min(max(cores/2, 1), maxCores))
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

func (c *Cores) isIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if count := c.produced(); count != c.count {
		c.count = count
		c.producedAt = time.Now()
	}
	return time.Since(c.producedAt) >= idleAfter
}
