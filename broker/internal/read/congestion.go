package read

import (
	"sync"
	"time"
)

// When consumers want more than the link to the store carries, its GETs share it, and each takes many seconds. A GET that is cut
// then has used the link for nothing, and a hedge only adds to the load. So GETs go on while they make progress, and replays
// take turns.

const (
	// congestedBy GETs that outlast their time-out while they make progress are more than one bad connection explains.
	congestedBy = 3
	// congestedFor is also the period within which they must have done so.
	congestedFor = 10 * time.Second
	// congestedLoads keep a link busy, and leave a fair share of it to consumers at the tail.
	congestedLoads = 8
	// maxGetTime bounds a GET that makes progress.
	maxGetTime = 3 * time.Minute
)

// congestion notices that the link to the store is the bottleneck.
type congestion struct {
	mu       sync.Mutex
	overruns [congestedBy]time.Time // when the latest slow GETs first outlasted their time-out, oldest first
	until    time.Time
}

// watchGet returns what one GET calls each time that it outlasts its time-out.
func (c *congestion) watchGet() (overran func()) {
	counted := false
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		now := time.Now()
		if !counted {
			counted = true
			copy(c.overruns[:], c.overruns[1:])
			c.overruns[congestedBy-1] = now
		}
		if now.Sub(c.overruns[0]) < congestedFor || now.Before(c.until) {
			c.until = now.Add(congestedFor)
		}
	}
}

func (c *congestion) holds() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Before(c.until)
}
