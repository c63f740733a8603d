package api

import (
	"crypto/rand"
	"strconv"
	"strings"
	"time"
)

// A broker inside a node has two guarantees that HTTP does not give: its calls cannot reach another cluster, and an old call cannot
// sit in a socket and arrive after later ones. To restore them, each call of a Remote carries its cluster's id, and each write the
// time at which it was sent. The server rejects a call for another cluster, and a write that was delayed.

// nodeClock is the monotonic clock of one server. It is never compared with another clock, so skew between machines does not matter.
type nodeClock struct {
	id     string
	origin time.Time
}

func newNodeClock() nodeClock { return nodeClock{rand.Text()[:8], time.Now()} }

// now returns the clock's reading in the format of its header: the id and the milliseconds.
func (c nodeClock) now() string {
	return c.id + ":" + strconv.FormatInt(time.Since(c.origin).Milliseconds(), 10)
}

// clockOf reconstructs a server's clock from a reading that has just arrived. The id is empty if the reading is malformed.
func clockOf(reading string) nodeClock {
	id, text, _ := strings.Cut(reading, ":")
	ms, err := strconv.ParseUint(text, 10, 42)
	if err != nil {
		return nodeClock{}
	}
	return nodeClock{id, time.Now().Add(-time.Duration(ms) * time.Millisecond)}
}

// noCluster is the cluster id in the responses of a node that has not joined a cluster yet.
const noCluster = "none"
