package storehealth

import "time"

// Throttling is usually the store's response to the load of all brokers, and then moving clients helps nobody. But a gateway or a
// limit for one client can refuse nearly all requests of one process while the others have no trouble at all.

const (
	// refusalWeight is that of the latest request in the moving average of throttled ones.
	refusalWeight = 1.0 / 8
	// A refusal begins and ends at different averages, so that a few lucky requests do not end it.
	refusalBegins, refusalEnds = 0.65, 0.4
	// A process is unthrottled after several PUTs within unthrottledFor, since one could be luck.
	unthrottledBy  = 3
	unthrottledFor = 5 * time.Second
)

// refusal notices that the store throttles most requests of a kind.
type refusal struct {
	share float64
	since time.Time // zero while there is none
}

func (r *refusal) add(throttled bool) {
	r.share *= 1 - refusalWeight
	if throttled {
		r.share += refusalWeight
	}
	switch {
	case r.share <= refusalEnds:
		r.since = time.Time{}
	case r.share >= refusalBegins && r.since.IsZero():
		r.since = time.Now()
	}
}

func (r *refusal) holds() bool { return !r.since.IsZero() }

func (r *refusal) hasLasted() bool { return r.holds() && time.Since(r.since) >= lostAfter }

// streak has the times of the latest successful PUTs that no throttled request has followed, oldest first.
type streak [unthrottledBy]time.Time

func (s *streak) extend() {
	copy(s[:], s[1:])
	s[unthrottledBy-1] = time.Now()
}

func (s *streak) isUnthrottled() bool { return time.Since(s[0]) < unthrottledFor }
