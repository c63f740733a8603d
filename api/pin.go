package api

import (
	"crypto/rand"
	"strconv"
	"strings"
	"time"
)

// A broker in a node cannot reach another cluster, and its calls cannot wait in a socket while it makes later ones.
// Over HTTP both can happen, so each call of a Remote names its cluster, and the time at which it was sent.

// nodeClock is the monotonic clock of one server. No other clock is compared with it.
type nodeClock struct {
	id     string
	origin time.Time
}

func newNodeClock() nodeClock { return nodeClock{rand.Text()[:8], time.Now()} }

// now is the clock's reading as a header has it.
func (c nodeClock) now() string {
	return c.id + ":" + strconv.FormatInt(time.Since(c.origin).Milliseconds(), 10)
}

// clockOf is the clock that has just shown a reading; its id is empty if that is none.
func clockOf(reading string) nodeClock {
	id, text, _ := strings.Cut(reading, ":")
	ms, err := strconv.ParseUint(text, 10, 42)
	if err != nil {
		return nodeClock{}
	}
	return nodeClock{id, time.Now().Add(-time.Duration(ms) * time.Millisecond)}
}

// noCluster is what a node says that is not part of one yet.
const noCluster = "none"
