package merge

import (
	"slices"
	"time"
)

const (
	// maxSlot is the length of a time slot, unless the interval is shorter.
	maxSlot = 10 * time.Second
	// takeoverDelay is how long a broker waits for each broker ahead of it in line, while the oldest unmerged file stays the
	// same.
	takeoverDelay = 20 * time.Second
	// skipStalledFor is how long a broker is no longer waited for after its slot was taken over.
	skipStalledFor = time.Minute
	// shardTurns is after how many intervals a shard moves on to the next broker, so that a broker
	// that does not merge holds up no partition for long.
	shardTurns = 6
)

// ring is the brokers that share the work, in an order on which they all agree.
type ring struct {
	nodes []string
	self  int // -1: this broker is not in service
	// ranges is the number of ranges at level 0, at least 1.
	ranges int32
}

// soleRing is the ring of a merger that does everything.
var soleRing = ring{nodes: []string{""}, ranges: 1}

func newRing(nodes []string, self string, ranges int32) ring {
	if self == "" || len(nodes) == 0 {
		return soleRing
	}
	return ring{nodes, slices.Index(nodes, self), max(ranges, 1)}
}

// ahead returns the brokers that come before this one for a time slot, the owner first. It is empty for this broker's own
// slot.
func (r ring) ahead(slot int64) (nodes []string) {
	for i := int(slot % int64(len(r.nodes))); i != r.self; i = (i + 1) % len(r.nodes) {
		nodes = append(nodes, r.nodes[i])
	}
	return nodes
}

// shard is this broker's range of partitions in the turn-th interval of the epoch.
func (r ring) shard(turn int64) (shard, shards int32) {
	n := int64(len(r.nodes))
	return int32((int64(r.self) + turn/shardTurns) % n), int32(n)
}

// takeover decides when this broker does the work of others that make no progress.
type takeover struct {
	file    int64     // the oldest unmerged one
	since   time.Time // when this broker first waited for it
	skipped map[string]time.Time
}

// due reports whether this broker should merge from a file on, although others are ahead in line.
func (t *takeover) due(now time.Time, file int64, ahead []string, each time.Duration) bool {
	if file != t.file {
		t.file = file
		t.since = now
	}
	for node, at := range t.skipped {
		if now.Sub(at) >= skipStalledFor {
			delete(t.skipped, node)
		}
	}
	awaited := slices.DeleteFunc(slices.Clone(ahead), func(node string) bool { return !t.skipped[node].IsZero() })
	if now.Sub(t.since) < time.Duration(len(awaited))*each {
		return false
	}
	for _, node := range awaited {
		t.skipped[node] = now
	}
	return true
}
