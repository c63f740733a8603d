package write

import (
	"slices"
	"time"
)

// A sender's round lasts from one response through the object store until the response to a request that the sender has sent since. The
// number and sizes of the requests in a round show whether the object store limits the producer, and are hardly affected by a busy machine.
// Writer.mu guards everything in this file.

// verdict classifies a producer's behavior in one round.
type verdict uint8

const (
	// roundUnclear means that nothing suggests a need for inline writes or for pacing.
	roundUnclear verdict = iota
	// roundKeptUp means that the producer used all its in-flight requests, and had little data left for the last requests.
	roundKeptUp
	// roundBlocked means that the producer used all its in-flight requests and had more to send, or that it waited for the response.
	roundBlocked
)

// round is the summary of a finished round.
type round struct {
	verdict verdict
	bytes   int // bytes sent in the round that were eligible to go inline
	took    time.Duration
}

// rounds tracks a sender's current round and its last three finished rounds.
type rounds struct {
	ended [3]round // the oldest first

	began         time.Time
	afterSerial   uint64    // the batches of the current round have higher serials
	firstRequest  time.Time // zero until the round has a request
	mostRequests  int       // the peak number of requests in flight
	bytes         int
	hasLargeBatch bool
	suitsObjects  bool // a request with a large batch was kept out of the Raft log

	sizes [usualInFlight]int // the sizes of the sender's latest requests, the oldest first
}

// noteRequest adds a request to the sender's current round. bytes is the total size of the request, and summary.bytes is the part that
// could go inline. r.sizes keeps the sizes of the latest requests, the oldest first.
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

// restartRound restarts the current round after an inline commit, unless the sender is also waiting for an object. A round measures only
// the wait for the object store.
func (s *Sender) restartRound(now time.Time) {
	if s.objectBytes.Load() == 0 {
		s.rounds.beginRound(now, s.rounds.afterSerial)
	}
}

// beginRound discards the measurements of the current round, and keeps the finished rounds and the latest request sizes. The new round
// consists of the batches with serials above afterSerial.
func (r *rounds) beginRound(now time.Time, afterSerial uint64) {
	*r = rounds{ended: r.ended, sizes: r.sizes, began: now, afterSerial: afterSerial}
}

// isCaughtUp reports whether the last two requests together were less than half the size of the largest recent request. A producer that
// keeps up sends its accumulated records in the first requests, and the later requests carry only the records of one linger time.
func (r *rounds) isCaughtUp() bool {
	last := len(r.sizes) - 1
	return 2*(r.sizes[last-1]+r.sizes[last]) < slices.Max(r.sizes[:])
}

// hasBacklog reports whether the last request was at least half the size of the largest recent request, which suggests that the producer
// has more to send.
func (r *rounds) hasBacklog() bool { return 2*r.sizes[len(r.sizes)-1] >= slices.Max(r.sizes[:]) }

// endRound records the verdict of the current round and starts the next round. endRound must be called after the batches of the object have
// their results.
func (s *Sender) endRound(now time.Time) {
	r := &s.rounds
	copy(r.ended[:], r.ended[1:])
	r.ended[len(r.ended)-1] = round{s.classifyRound(now), r.bytes, now.Sub(r.began)}
	r.beginRound(now, s.lastSent)
}

// classifyRound classifies the current round: the producer kept up, was blocked by the object store's latency, or showed neither.
func (s *Sender) classifyRound(now time.Time) verdict {
	r := &s.rounds
	// mostRequests is the peak of requests in flight: r's in this round, and s's on the connection. A higher peak implies a higher limit.
	usedAllRequests := r.mostRequests == usualInFlight && s.mostRequests == usualInFlight
	// Only small batches limit what five requests can carry.
	isAtItsLimit := usedAllRequests && !r.hasLargeBatch
	// Before its first request, the producer was busy with other work. If the other work took most of the round, a faster response gains
	// little.
	beganLate := r.firstRequest.Sub(r.began) > now.Sub(r.firstRequest)
	// The round's responses have just been delivered. If no request is left, the producer sent nothing during the upload, as when the
	// application waits in flush().
	wasIdleDuringUpload := s.pendingRequests == 0
	switch {
	// isCaughtUp means that the round's last requests were small, so the producer had run out of data.
	case r.mostRequests >= usualInFlight && r.isCaughtUp():
		return roundKeptUp
	// suitsObjects means that the round had a request with large batches, which belongs in an object anyway.
	case beganLate || r.suitsObjects:
		return roundUnclear
	case isAtItsLimit || wasIdleDuringUpload:
		return roundBlocked
	}
	return roundUnclear
}

// areBlocked reports whether the last round and at least one of the two rounds before it were blocked. A burst that takes two rounds may
// look blocked in only one round. A steady producer looks blocked in its first rounds, but not after its records have accumulated. A round
// is blocked if the producer could not send more until the object store responded.
func (r *rounds) areBlocked() bool {
	wasBlocked := r.ended[0].verdict == roundBlocked || r.ended[1].verdict == roundBlocked
	return wasBlocked && r.ended[2].verdict == roundBlocked
}

// haveKeptUp reports whether the producer has kept up in any of the last rounds.
func (r *rounds) haveKeptUp() bool {
	return slices.ContainsFunc(r.ended[:], func(ended round) bool { return ended.verdict == roundKeptUp })
}

// bucketRate estimates the sender's throughput through the object store in bytes per second, or returns 0 after too few rounds. The
// estimate is the bytes of the largest round divided by the median round time. In each round, a steady producer sends what accumulated
// during the previous round, so the estimate is never below the producer's rate, and one slow upload does not lower the estimate.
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
