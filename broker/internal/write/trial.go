package write

import "time"

// A producer is held back if the latency of the object store caps its throughput, because it keeps little in flight. It then writes
// inline, within the broker's budget. One whose rounds are blocked gets a trial, and stays inline for as long as it sends more than the
// store took from it. Everything here needs the writer's mu.
const (
	// speedUp is the factor by which inline writes must raise a producer's throughput within trialTime. It is more than a steady producer
	// achieves with the records that have accumulated in its last round.
	speedUp   = 1.5
	trialTime = 2 * time.Second
	// requiredPasses is 2 because a producer that is still starting up gets faster on any path. After the first pass it returns to the
	// object store, which then shows whether it is slow there again. A pass within clearPassTime is too clear to need that.
	requiredPasses = 2
	clearPassTime  = trialTime / 8
	// recheckInterval is the period over which a producer must keep exceeding its bucketRate to stay inline.
	recheckInterval = time.Minute
	// The pause after a failed trial doubles each time, as does the term of a trial that began on a slow store.
	minTrialPause, maxTrialPause = 10 * time.Second, 10 * time.Minute
	// maxBurst is the most that a producer of large batches may have in flight. Through the object store such bursts reach 2 MB/s.
	maxBurst = 512 << 10
	// maxDelay is the longest that the budget delays a request. A producer that would have to wait longer is faster with objects.
	maxDelay = 250 * time.Millisecond
)

// trial is whether a sender is held back, and what it must achieve to stay so.
type trial struct {
	heldBack   bool
	passes     int     // of trials in a row
	bucketRate float64 // the bytes a second that the object store would take from it
	// It has sent so many bytes since its trial began, or since it last met its requirement.
	sentBytes int
	since     time.Time
	// A rate that was measured on a slow store is valid only until expiresAt, because the store may recover unseen. term is 0 otherwise.
	term      time.Duration
	expiresAt time.Time

	notBefore time.Time     // until then it gets no trial
	pause     time.Duration // after the last failed trial
	counted   int64         // the last second in which the budget has counted it
}

// requestSummary is what classifySender needs to know of a Produce request.
type requestSummary struct {
	bytes         int  // of the batches that could go inline
	large         bool // a batch shows that the producer can accumulate more than the inline limit
	transactional bool
}

// classifySender reports whether a request is written inline because its producer is held back. The sender's next request must wait
// for the delay.
func (w *Writer) classifySender(s *Sender, r requestSummary, now time.Time) (heldBack bool, delay time.Duration) {
	t := &s.trial
	inFlight := s.pendingBytes + r.bytes
	// Large batches are fast through the object store, unless their producer waits after a few of them.
	suitsObjects := r.large && (r.transactional || inFlight > maxBurst)
	// A transaction waits for its records before it ends, so it needs no rounds to show that, and never has to show it again.
	waitsForEnd := r.transactional && w.inline.rate.isHighWith(r.bytes)
	s.rounds.suitsObjects = s.rounds.suitsObjects || suitsObjects
	switch {
	case suitsObjects && r.transactional: // without a pause, its next small batch would go inline again
		t.returnToBucket(now, minTrialPause)
	case t.heldBack && !r.transactional:
		// The store takes in each round what a producer has in flight. Without this, a steady one would pass with a backlog of its start.
		t.bucketRate = max(t.bucketRate, float64(inFlight)/w.longestRound().Seconds())
		w.checkSpeedup(s, r.bytes, now)
	case waitsForEnd && t.mayBegin(now):
		s.startTrial(0, now)
		w.confirmTrial(s, now)
	}
	if !t.heldBack || suitsObjects {
		return false, 0
	}
	if w.budget.share(now) < t.bucketRate || w.budget.delay(r.bytes, now) > maxDelay {
		t.fail(now)
		return false, 0
	}
	w.announceDemand()
	return true, min(w.budget.spend(s, r.bytes, now), maxDelay) // any excess stays as debt, which ends its inline writes
}

// considerTrial follows each round of a sender.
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
	if s.rounds.medianTime() > w.longestRound() {
		t.term = doubled(t.term)
		t.expiresAt = now.Add(t.term)
	} else {
		t.term = 0
	}
	s.startTrial(bucketRate, now)
}

// longestRound is more than a round takes on a healthy store, even if that is three times as slow as S3.
func (w *Writer) longestRound() time.Duration { return w.config.CommitInterval + 7*putLatency/2 }

func doubled(d time.Duration) time.Duration { return min(max(2*d, minTrialPause), maxTrialPause) }

func (t *trial) mayBegin(now time.Time) bool { return !t.heldBack && !now.Before(t.notBefore) }

func (s *Sender) startTrial(bucketRate float64, now time.Time) {
	t := &s.trial
	t.heldBack = true
	t.passes %= requiredPasses // what an earlier load has shown does not count
	t.bucketRate = bucketRate
	t.sentBytes = 0
	t.since = now
	s.rounds = rounds{afterSerial: s.lastSent}
}

// checkSpeedup counts a request, and ends the inline writes of a producer that has not sent enough in time.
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
	case elapsed > period && isConfirmed: // its load has fallen, and may rise again
		t.returnToBucket(now, 0)
	case elapsed > period:
		t.fail(now)
	case float64(t.sentBytes) < factor*t.bucketRate*period.Seconds(): // it still has time
	case t.passes+1 < requiredPasses && elapsed > clearPassTime:
		t.passes++
		t.returnToBucket(now, 0)
	default:
		w.confirmTrial(s, now)
	}
}

// confirmTrial keeps a producer inline for another recheckInterval. Its earlier bytes are removed from the rate of small batches, where
// they would keep the small writes of other producers from going inline.
func (w *Writer) confirmTrial(s *Sender, now time.Time) {
	t := &s.trial
	t.passes = requiredPasses
	t.pause = 0
	t.sentBytes = 0
	t.since = now
	w.inline.rate.remove(&s.small, now)
}

func (t *trial) fail(now time.Time) {
	t.passes = 0
	t.pause = doubled(t.pause)
	t.returnToBucket(now, t.pause)
}

// returnToBucket ends a producer's inline writes for at least a pause.
func (t *trial) returnToBucket(now time.Time, pause time.Duration) {
	t.heldBack = false
	if until := now.Add(pause); until.After(t.notBefore) {
		t.notBefore = until
	}
}
