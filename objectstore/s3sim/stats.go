package s3sim

import (
	"maps"
	"strings"
	"sync"
)

// Stats counts requests since Start or the last Reset. A request counts when it arrives, even
// if it then fails or its client leaves.
type Stats struct {
	Gets, GetBytes int64 // bytes: of the ranges that were found
	Puts, PutBytes int64 // each request of a multipart upload is a PUT, as on the bill
	Heads, Lists   int64
	Deleted        int64 // keys
	Connections    int64 // accepted
	// PeakGets is the most GETs that were in flight at a time.
	PeakGets int64
	// Keys has every key that was read or written.
	Keys map[string]KeyStats
	// Objects and StoredBytes are what the bucket holds now; Reset leaves them.
	Objects, StoredBytes int64
}

// KeyStats counts the requests for one key, or for several.
type KeyStats struct {
	Gets, GetBytes int64
	Puts, PutBytes int64
}

// ObjectsRead is the number of distinct keys that had a GET.
func (s Stats) ObjectsRead() int64 {
	var n int64
	for _, k := range s.Keys {
		n += min(k.Gets, 1)
	}
	return n
}

// Matching has the GETs, PUTs and Keys of the keys that match. Its other counters are zero.
func (s Stats) Matching(match func(key string) bool) Stats {
	part := Stats{Keys: map[string]KeyStats{}}
	for key, k := range s.Keys {
		if match(key) {
			part.add(key, k)
		}
	}
	return part
}

// WithPrefix is Matching for the keys that begin with prefix.
func (s Stats) WithPrefix(prefix string) Stats {
	return s.Matching(func(key string) bool { return strings.HasPrefix(key, prefix) })
}

func (s *Stats) add(key string, more KeyStats) {
	s.Gets, s.GetBytes = s.Gets+more.Gets, s.GetBytes+more.GetBytes
	s.Puts, s.PutBytes = s.Puts+more.Puts, s.PutBytes+more.PutBytes
	k := s.Keys[key]
	s.Keys[key] = KeyStats{k.Gets + more.Gets, k.GetBytes + more.GetBytes, k.Puts + more.Puts, k.PutBytes + more.PutBytes}
}

type counters struct {
	mu           sync.Mutex
	stats        Stats
	getsInFlight int64
}

func (c *counters) update(change func(*Stats)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.stats)
}

func (c *counters) add(key string, more KeyStats) {
	c.update(func(stats *Stats) { stats.add(key, more) })
}

// beginGet counts a GET, which is in flight until end is called.
func (c *counters) beginGet(key string) (end func()) {
	c.update(func(stats *Stats) {
		stats.add(key, KeyStats{Gets: 1})
		c.getsInFlight++
		stats.PeakGets = max(stats.PeakGets, c.getsInFlight)
	})
	return func() { c.update(func(*Stats) { c.getsInFlight-- }) }
}

// Stats is a copy of the counters.
func (s *Server) Stats() Stats {
	var snapshot Stats
	s.counters.update(func(stats *Stats) {
		snapshot = *stats
		snapshot.Keys = maps.Clone(stats.Keys)
	})
	snapshot.Objects, snapshot.StoredBytes = s.bucket.usage()
	return snapshot
}

// Reset sets the counters to zero, and returns what they were.
func (s *Server) Reset() Stats {
	var last Stats
	s.counters.update(func(stats *Stats) { last, *stats = *stats, Stats{Keys: map[string]KeyStats{}} })
	last.Objects, last.StoredBytes = s.bucket.usage()
	return last
}
