package migration

import (
	"errors"
	"maps"
	"sync"
	"time"
)

const (
	// rejoinGrace is how long a group such as Connect's must stay empty at the source after it was seen there. Kafka expires a worker
	// that stalls for its session timeout of 10 s, and the worker then rejoins with its tasks still running. If a worker had been
	// admitted here in between, the connectors would run on both sides, and nothing would stop either.
	rejoinGrace = 20 * time.Second
	// maxSightings bounds the groups that are remembered.
	maxSightings = 10_000
)

var errMayRejoin = errors.New("the group had members at the source a moment ago, and they may only have stalled")

// sightings remembers when groups last had members at the source. The zero value is ready for use.
type sightings struct {
	mu       sync.Mutex // guards lastSeen; no other lock is taken while it is held
	lastSeen map[string]time.Time
}

// record notes that a group has members at the source now.
func (s *sightings) record(group string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastSeen == nil {
		s.lastSeen = map[string]time.Time{}
	}
	if len(s.lastSeen) >= maxSightings {
		maps.DeleteFunc(s.lastSeen, func(_ string, at time.Time) bool { return now.Sub(at) >= rejoinGrace })
	}
	if _, known := s.lastSeen[group]; known || len(s.lastSeen) < maxSightings {
		s.lastSeen[group] = now
	}
}

// isRecent reports whether a group was seen less than rejoinGrace ago.
func (s *sightings) isRecent(group string, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, known := s.lastSeen[group]
	return known && now.Sub(at) < rejoinGrace
}
