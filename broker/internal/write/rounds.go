package write

import (
	"slices"
	"time"
)

// A round of a sender lasts from one response through the object store until the response to a request that it has sent since. Whether
// the store limits a producer shows in the number and the sizes of its requests in a round, which a busy machine hardly changes.
// Everything here needs the writer's mu.

// verdict is what a round shows of its producer.
type verdict uint8

const (
	// roundUnclear says that nothing suggests a need for the Raft log, or for pacing.
	roundUnclear verdict = iota
	// roundKeptUp says that the producer has used all its requests, and had little left for the last ones.
	roundKeptUp
	// roundBlocked says that it has used all its requests and had more to send, or that it has waited for the response.
	roundBlocked
)

// round is one that has ended.
type round struct {
	verdict verdict
	bytes   int // that the sender has sent in it, and that could go inline
	took    time.Duration
}

// rounds is the current round of a sender, and the last ones that have ended.
type rounds struct {
	ended [3]round // the oldest first

	began         time.Time
	afterSerial   uint64    // its batches have higher serials
	firstRequest  time.Time // zero until it has one
	mostRequests  int       // in flight
	bytes         int
	hasLargeBatch bool
	suitsObjects  bool // a request with such a batch was kept out of the Raft log

	sizes [usualInFlight]int // of the sender's latest requests, the oldest first
}

// noteRequest follows each request of a sender. bytes is its whole size.
func (s *Sender) noteRequest(summary requestSummary, bytes int, now time.Time) {
	r := &s.rounds
	r.bytes += summary.bytes
	r.hasLargeBatch = r.hasLargeBatch || summary.large
	copy(r.sizes[:], r.sizes[1:])
	r.sizes[len(r.sizes)-1] = bytes
	r.mostRequests = max(r.mostRequests, s.pendingRequests)
	if r.firstRequest.IsZero() {
		r.firstRequest = now
	}
	if r.began.IsZero() {
		r.began = now
	}
}

// restartRound is for an inline commit. Unless the sender also waits for an object, its round has not begun.
func (s *Sender) restartRound(now time.Time) {
	if s.objectBytes.Load() == 0 {
		s.rounds.beginRound(now, s.rounds.afterSerial)
	}
}

func (r *rounds) beginRound(now time.Time, afterSerial uint64) {
	*r = rounds{ended: r.ended, sizes: r.sizes, began: now, afterSerial: afterSerial}
}

// isCaughtUp reports whether the last two requests together had less than half of the largest before them. A producer that keeps up puts
// what has accumulated into its first requests, and spends the others on the records of its linger time.
func (r *rounds) isCaughtUp() bool {
	last := len(r.sizes) - 1
	return 2*(r.sizes[last-1]+r.sizes[last]) < slices.Max(r.sizes[:])
}

// hasBacklog reports whether the last request was still about as large as any before it.
func (r *rounds) hasBacklog() bool { return 2*r.sizes[len(r.sizes)-1] >= slices.Max(r.sizes[:]) }

// endRound must be called after the batches of the object have their results.
func (s *Sender) endRound(now time.Time) {
	r := &s.rounds
	copy(r.ended[:], r.ended[1:])
	r.ended[len(r.ended)-1] = round{s.judgeRound(now), r.bytes, now.Sub(r.began)}
	r.beginRound(now, s.lastSent)
}

func (s *Sender) judgeRound(now time.Time) verdict {
	r := &s.rounds
	usedAllRequests := r.mostRequests == usualInFlight && s.mostRequests == usualInFlight
	// Only small batches limit what five requests can carry.
	isAtItsLimit := usedAllRequests && !r.hasLargeBatch
	// Before its first request it was busy with something else. If that took most of the round, a quicker response gains it little.
	beganLate := r.firstRequest.Sub(r.began) > now.Sub(r.firstRequest)
	wasSilentDuringUpload := s.pendingRequests == 0
	switch {
	case r.mostRequests >= usualInFlight && r.isCaughtUp():
		return roundKeptUp
	case beganLate || r.suitsObjects:
		return roundUnclear
	case isAtItsLimit || wasSilentDuringUpload:
		return roundBlocked
	}
	return roundUnclear
}

// areBlocked reports whether the last round and one of the two before were blocked. A burst that takes two rounds may look blocked in
// only one of them. A steady producer looks blocked in its first rounds, but no longer once its records have accumulated.
func (r *rounds) areBlocked() bool {
	wasBlocked := r.ended[0].verdict == roundBlocked || r.ended[1].verdict == roundBlocked
	return wasBlocked && r.ended[2].verdict == roundBlocked
}

// haveKeptUp reports whether the producer has kept up in any of the last rounds.
func (r *rounds) haveKeptUp() bool {
	return slices.ContainsFunc(r.ended[:], func(ended round) bool { return ended.verdict == roundKeptUp })
}

// bucketRate returns the bytes a second that the object store can take from the sender, or 0 if it has had too few rounds. That is its
// largest round in the median time. A steady producer sends in each round what has accumulated in the one before, so the result is never
// below its rate, and one slow upload does not lower it.
func (r *rounds) bucketRate() float64 {
	if r.ended[0].bytes == 0 {
		return 0
	}
	return float64(max(r.ended[0].bytes, r.ended[1].bytes, r.ended[2].bytes)) / r.medianTime().Seconds()
}

func (r *rounds) medianTime() time.Duration {
	times := []time.Duration{r.ended[0].took, r.ended[1].took, r.ended[2].took}
	slices.Sort(times)
	return times[1]
}
