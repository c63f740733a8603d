package write

import "time"

// A producer is held back if the latency of the object store caps its throughput, because the producer keeps little in flight. A held-back
// producer writes inline, within the broker's budget. A producer whose rounds are blocked first gets a trial of inline writes, and stays
// inline for as long as the throughput is higher than through the object store. Writer.mu guards everything in this file.
const (
	// speedUp is the factor by which inline writes must raise a producer's throughput within trialTime. The factor exceeds what a steady
	// producer achieves by sending the records that accumulated during its last round.
	speedUp   = 1.5
	trialTime = 2 * time.Second
	// requiredPasses is 2 because a producer that is still starting up gets faster on any path. After the first pass, the producer returns
	// to the object store, to check that the producer is slow there again. A pass within clearPassTime is decisive, and needs no second
	// trial.
	requiredPasses = 2
	clearPassTime  = trialTime / 8
	// recheckInterval is the period over which a producer must keep exceeding its bucketRate to stay inline.
	recheckInterval = time.Minute
	// The pause after a failed trial doubles each time within these bounds, as does the term of a trial that began on a slow object store.
	minTrialPause, maxTrialPause = 10 * time.Second, 10 * time.Minute
	// maxBurst is the most that a producer of large batches may have in flight and still write inline. Through the object store, bursts of
	// this size reach 2 MB/s.
	maxBurst = 512 << 10
	// maxDelay is the longest that the budget delays a request. A producer that would have to wait longer is faster with objects.
	maxDelay = 250 * time.Millisecond
)

// trial records whether a sender is held back, and what throughput the sender must achieve to keep writing inline.
type trial struct {
	heldBack   bool
	passes     int     // consecutive trials passed
	bucketRate float64 // the sender's estimated throughput through the object store, in bytes per second
	// sentBytes counts the bytes sent after since, which is when the trial began or when the sender last met the requirement.
	sentBytes int
	since     time.Time
	// A bucketRate that was measured on a slow object store is valid only for term, until expiresAt, because the store may recover
	// unnoticed. term is 0 if the store was healthy.
	term      time.Duration
	expiresAt time.Time

	notBefore time.Time     // the earliest start of the next trial
	pause     time.Duration // the pause after the last failed trial
	counted   int64         // the last second in which the budget counted the sender as active
}

// requestSummary describes a Produce request for classifySender.
type requestSummary struct {
	bytes         int  // size of the batches that could go inline
	large         bool // a batch shows that the producer can accumulate more than the inline limit
	transactional bool
}

// classifySender updates the sender's trial with a request, and reports whether the request is written inline because the producer is held
// back. An inline request is charged to the budget, and the sender's next request must wait for the returned delay.
func (w *Writer) classifySender(s *Sender, r requestSummary, now time.Time) (heldBack bool, delay time.Duration) {
	t := &s.trial
	inFlight := s.pendingBytes + r.bytes
	// Large batches are fast through the object store, unless the producer waits after only a few batches.
	suitsObjects := r.large && (r.transactional || inFlight > maxBurst)
	// A transactional producer always waits for its records before ending the transaction. Once the rate of small batches is too high for
	// the small queue, such a producer therefore counts as held back without blocked rounds or rechecks of its throughput.
	waitsForEnd := r.transactional && w.inline.rate.isHighWith(r.bytes)
	s.rounds.suitsObjects = s.rounds.suitsObjects || suitsObjects
	switch {
	case suitsObjects && r.transactional: // without a pause, the next small batch would go inline again
		t.returnToBucket(now, minTrialPause)
	// The producer already writes inline, and must keep showing that inline writes are faster.
	case t.heldBack && !r.transactional:
		// bucketRate estimates the throughput through the object store, which would accept everything in flight in each round. Raise the
		// estimate accordingly, or a steady producer would pass the trial by sending its startup backlog.
		t.bucketRate = max(t.bucketRate, float64(inFlight)/w.longestRound().Seconds())
		w.checkSpeedup(s, r.bytes, now)
	// The transactional producer skips the trial: with a bucketRate of 0 and an immediate confirmation, the producer goes inline now.
	case waitsForEnd && t.mayBegin(now):
		s.startTrial(0, now)
		w.confirmTrial(s, now)
	}
	if !t.heldBack || suitsObjects {
		return false, 0
	}
	// The budget would make the producer slower than through the object store.
	if w.budget.share(now) < t.bucketRate || w.budget.delay(r.bytes, now) > maxDelay {
		t.fail(now)
		return false, 0
	}
	w.announceDemand()
	return true, min(w.budget.spend(s, r.bytes, now), maxDelay) // excess delay stays as debt, which ends the inline writes
}

// considerTrial runs after each round of a sender, and starts a trial if the recent rounds were blocked. To pass, the sender must reach
// speedUp times its throughput through the object store (bucketRate), so the sender's share of the budget must allow that rate.
func (w *Writer) considerTrial(s *Sender, now time.Time) {
	if !s.trial.mayBegin(now) {
		return
	}
	bucketRate := s.rounds.bucketRate()
	canPass := bucketRate > 0 && speedUp*bucketRate <= w.budget.share(now)
	if !canPass || !s.rounds.areBlocked() {
		return
	}
	t := &s.trial
	// The object store is slow, so bucketRate may be too low. The estimate expires after term, which doubles with each such trial.
	if s.rounds.medianTime() > w.longestRound() {
		t.term = doubled(t.term)
		t.expiresAt = now.Add(t.term)
	} else {
		t.term = 0
	}
	s.startTrial(bucketRate, now)
}

// longestRound returns an upper bound for a round on a healthy object store, even a store that is three times as slow as S3.
func (w *Writer) longestRound() time.Duration { return w.config.CommitInterval + 7*putLatency/2 }

// doubled returns twice d, limited to the range from minTrialPause to maxTrialPause.
func doubled(d time.Duration) time.Duration { return min(max(2*d, minTrialPause), maxTrialPause) }

func (t *trial) mayBegin(now time.Time) bool { return !t.heldBack && !now.Before(t.notBefore) }

// startTrial makes the sender write inline on trial. bucketRate is the throughput through the object store, in bytes per second, that the
// sender must exceed.
func (s *Sender) startTrial(bucketRate float64, now time.Time) {
	t := &s.trial
	t.heldBack = true
	t.passes %= requiredPasses // passes that confirmed an earlier load do not count
	t.bucketRate = bucketRate
	t.sentBytes = 0
	t.since = now
	s.rounds = rounds{afterSerial: s.lastSent}
}

// checkSpeedup counts a request toward the sender's trial, or toward the periodic recheck of a sender that has passed requiredPasses
// trials. The sender passes by sending enough bytes within the period: speedUp times bucketRate in a trial, and bucketRate in a recheck.
// bucketRate is the estimated throughput through the object store. The sender returns to the object store if the period ends first, or if
// the estimate expires (term > 0: the estimate was made on a slow object store).
func (w *Writer) checkSpeedup(s *Sender, bytes int, now time.Time) {
	t := &s.trial
	isConfirmed := t.passes == requiredPasses
	factor := speedUp
	period := trialTime
	if isConfirmed {
		factor = 1
		period = recheckInterval
	}
	t.sentBytes += bytes
	switch elapsed := now.Sub(t.since); {
	case t.term > 0 && now.After(t.expiresAt):
		t.returnToBucket(now, 0)
	case elapsed > period && isConfirmed: // the load has fallen, and may rise again
		t.returnToBucket(now, 0)
	case elapsed > period:
		t.fail(now)
	case float64(t.sentBytes) < factor*t.bucketRate*period.Seconds(): // not enough bytes yet, but time remains
	// A first pass that was not decisive: measure the object store again before a second trial.
	case t.passes+1 < requiredPasses && elapsed > clearPassTime:
		t.passes++
		t.returnToBucket(now, 0)
	default:
		w.confirmTrial(s, now)
	}
}

// confirmTrial marks a producer's trial as passed, and keeps the producer inline for another recheckInterval. The producer's earlier bytes
// are removed from the rate of small batches, where they would keep the small writes of other producers from going inline.
func (w *Writer) confirmTrial(s *Sender, now time.Time) {
	t := &s.trial
	t.passes = requiredPasses
	t.pause = 0
	t.sentBytes = 0
	t.since = now
	w.inline.rate.remove(&s.small, now)
}

// fail sends a producer back to the object store because inline writes are not faster. The pause before the next trial doubles with each
// failure, so that a producer that gains nothing rarely writes inline.
func (t *trial) fail(now time.Time) {
	t.passes = 0
	t.pause = doubled(t.pause)
	t.returnToBucket(now, t.pause)
}

// returnToBucket ends a producer's inline writes, and prevents a new trial for at least pause.
func (t *trial) returnToBucket(now time.Time, pause time.Duration) {
	t.heldBack = false
	if until := now.Add(pause); until.After(t.notBefore) {
		t.notBefore = until
	}
}
