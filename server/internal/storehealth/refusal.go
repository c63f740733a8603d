package storehealth

import "time"

// Throttling is usually the store's response to the load of all brokers, and then moving clients helps nobody. But a gateway or a
// limit for one client can refuse nearly all requests of one process while the others have no trouble at all.

const (
	// refusalWeight is that of the latest request in the moving average of throttled ones.
	refusalWeight = 1.0 / 8
	// A refusal begins and ends at different averages, so that a few lucky requests do not end it.
	refusalBegins, refusalEnds = 0.65, 0.4
	// If the store throttles half of the requests at random, the average often stays between the two for seconds. So a refusal is
	// confirmed only when this many more requests were throttled during it than refusalBegins would explain.
	confirmedBy = 4
	// A process is unthrottled after several PUTs within unthrottledFor, since one could be luck.
	unthrottledBy  = 3
	unthrottledFor = 5 * time.Second
)

// refusal notices that the store throttles most requests of a kind.
type refusal struct {
	share     float64
	since     time.Time // zero while there is none
	excess    float64   // see confirmedBy
	confirmed bool
}

func (r *refusal) add(throttled bool) {
	sample := 0.0
	if throttled {
		sample = 1
	}
	r.share += (sample - r.share) * refusalWeight
	switch {
	case r.share <= refusalEnds:
		*r = refusal{share: r.share}
	case r.holds():
		r.excess = max(r.excess+sample-refusalBegins, -confirmedBy) // a long mild spell must not hide a severe one
		r.confirmed = r.confirmed || r.excess >= confirmedBy
	case r.share >= refusalBegins:
		r.since = time.Now()
	}
}

func (r *refusal) holds() bool { return !r.since.IsZero() }

func (r *refusal) hasLasted() bool { return r.confirmed && time.Since(r.since) >= lostAfter }

// streak has the times of the latest successful PUTs that no throttled request has followed, oldest first.
type streak [unthrottledBy]time.Time

func (s *streak) extend() {
	copy(s[:], s[1:])
	s[unthrottledBy-1] = time.Now()
}

func (s *streak) isUnthrottled() bool { return time.Since(s[0]) < unthrottledFor }
