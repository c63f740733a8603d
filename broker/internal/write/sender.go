package write

import "time"

// Sender is the producer of one connection. It is held back if the requests that it may have in flight limit it to less
// than it has to send: a producer of small batches gets a few of them through for each put. Such a producer goes
// through the log, within the broker's budget.
//
// On the bucket it shows by stalls: it sends nothing until an object is committed, and then at once, and its last
// request before the next stall is no smaller than the first. A producer that sends a burst and waits for it
// stalls too, whatever the size of its batches. Either stays on the log if it proves faster there.
//
// The zero Sender is ready. It needs the writer's mu.
type Sender struct {
	arrived  time.Time // its last request
	answered time.Time // when an object last gave one of its batches a result
	// sent and settled are the tickets of its last batch, and of the last one with such a result.
	sent, settled uint64
	window        requestWindow
	round         round
	small         rate // its part of the broker's
	inObjects     rate

	width        int // the most batches in one of its requests, since widest
	widest       time.Time
	backlogSince time.Time // zero while it keeps up

	heldBack   bool
	bursts     bool    // it is held back by waiting for its bursts
	bucketRate float64 // bytes a second, when it stalled there
	// requiredBytes are the bytes that it has yet to send by due, to prove that it needs the log.
	requiredBytes int
	requiredBy    time.Time
	onTrial       bool  // it has not proved that once
	counted       int64 // the last second in which the budget has counted it

	largeUntil time.Time     // until then only its bursts count
	notBefore  time.Time     // until then it is not taken for held back
	pause      time.Duration // after the last failed trial
}

// round is the requests between two silences.
type round struct {
	began                          time.Time
	stalled                        bool // before it
	alone                          bool // no earlier request was in flight
	requests, bytes, largest, last int
	lastBatches                    int
}

// keptUp reports whether the producer had sent all it had: its last request was small, or for few of its partitions.
func (r *round) keptUp(width int) bool { return 2*r.last < r.largest || 2*r.lastBatches < width }

// backlog reports whether the producer had more to send. One request beside others in flight does not tell.
func (r *round) backlog(width int) bool { return (r.requests > 1 || r.alone) && !r.keptUp(width) }

// isBurst reports whether the producer sent a little, and waited although it could have had more in flight.
func (r *round) isBurst() bool {
	return r.alone && r.requests < usualInFlight && r.bytes > 0 && r.bytes <= maxBurst
}

// requestSummary is what a Sender is judged by.
type requestSummary struct {
	bytes, batches int  // that could go through the log
	large          bool // a batch shows that the producer can gather more records than go inline
	transactional  bool
}

const (
	// speedUp is how much faster the log must make a producer within trialTime.
	speedUp   = 1.5
	trialTime = 2 * time.Second
	// recheckInterval is the time in which a producer must go on sending more than the bucket took from it.
	recheckInterval = time.Minute
	// After a failed trial the next one waits, twice as long each time.
	minTrialPause, maxTrialPause = 10 * time.Second, 10 * time.Minute
	// largeFor is how long one large batch keeps its producer on the bucket.
	largeFor = time.Minute
	// usualInFlight is the limit of idempotent producers. One that sends steadily reaches it during every put.
	usualInFlight = 5
	// maxBurst is the largest burst that goes through the log. The bucket takes 2 MB/s in such bursts.
	maxBurst = 512 << 10
	// With requests for more than wide partitions the bucket takes several MB/s, and soon clears the backlog of a start or of a
	// slow put. Such a producer is tried only once its backlog has lasted for wideBacklog.
	wide, wideBacklog = 16, 10 * time.Second
	// widthLasts is how long a producer is known by its widest request.
	widthLasts = time.Minute
	// silence ends a round. It is longer than a producer lingers by default, and shorter than a put.
	silence = 50 * time.Millisecond
	// maxDelay is the time for each of five requests in flight on the bucket. If the budget makes one wait longer, the
	// log is no faster.
	maxDelay = 70 * time.Millisecond
	// maxBurstDelay is the same for a producer that waits for each burst.
	maxBurstDelay = 250 * time.Millisecond
)

// classifySender takes a request in, and reports whether it goes through the log as that of a producer which is held back. The
// sender's next request must wait for the delay.
func (w *Writer) classifySender(s *Sender, r requestSummary, now time.Time) (heldBack bool, delay time.Duration) {
	ended := s.advance(r, now)
	switch {
	case s.heldBack && r.large && !(s.bursts && r.fitsBurst()):
		s.heldBack = false
	case s.heldBack:
		s.checkSpeedup(r.bytes, now)
	case !now.Before(s.notBefore) && w.budget.delay(r.bytes, now) <= maxDelay/2:
		w.maybeStartTrial(s, r, &ended, now)
	}
	if s.heldBack && w.budget.delay(r.bytes, now) > s.maxDelay() {
		s.returnToBucket(now)
	}
	if !s.heldBack {
		return false, 0
	}
	w.announceDemand()
	return true, min(w.budget.spend(s, r.bytes, now), maxBurstDelay) // the debt remains, and sends it back to the bucket
}

func (r requestSummary) fitsBurst() bool { return r.bytes > 0 && r.bytes <= maxBurst }

func (s *Sender) maxDelay() time.Duration {
	if s.bursts {
		return maxBurstDelay
	}
	return maxDelay
}

// maybeStartTrial holds a producer back if the round that has ended shows that the log may be faster for it.
func (w *Writer) maybeStartTrial(s *Sender, r requestSummary, ended *round, now time.Time) {
	small := !now.Before(s.largeUntil)
	if r.transactional && small && w.inline.rate.high { // it waits for its records before each commit
		w.startTrial(s, 0, now)
		return
	}
	if !ended.stalled || !s.round.stalled {
		return
	}
	bursts := ended.isBurst() && s.round.alone && r.fitsBurst() && !r.transactional
	backlog := small && ended.backlog(s.width) && (s.width <= wide || now.Sub(s.backlogSince) >= wideBacklog)
	// One round may have had a slow put. Measured by that alone, a steady producer would need the log for ever.
	bucketRate := max(float64(ended.bytes)/now.Sub(ended.began).Seconds(), s.inObjects.peak(now))
	if (bursts || backlog) && speedUp*bucketRate <= float64(w.budget.perSecond) {
		w.startTrial(s, bucketRate, now)
		s.bursts = bursts
	}
}

// startTrial begins a trial. What the producer has sent so far no longer keeps small writes of others from the log.
func (w *Writer) startTrial(s *Sender, bucketRate float64, now time.Time) {
	s.heldBack, s.onTrial, s.bursts, s.bucketRate, s.backlogSince = true, true, false, bucketRate, time.Time{}
	s.requiredBytes, s.requiredBy = int(speedUp*bucketRate*trialTime.Seconds()), now.Add(trialTime)
	w.inline.rate.remove(&s.small, now)
}

// noteAnswered must come before the results of an object's batches, upon which their producers send again.
func (w *Writer) noteAnswered(placed []placedBatch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for _, b := range placed {
		b.sender.answered, b.sender.settled = now, max(b.sender.settled, b.ticket)
		b.sender.inObjects.add(len(b.Records), now)
	}
}

// advance adds a request to the round. After a silence it begins the next one, and returns the one that has ended.
func (s *Sender) advance(r requestSummary, now time.Time) (ended round) {
	if gap := now.Sub(s.arrived); gap >= silence {
		ended, s.round = s.round, round{began: now, stalled: now.Sub(s.answered) < gap/4, alone: s.settled == s.sent}
		s.noteBacklog(&ended, now)
	}
	if r.batches >= s.width || now.Sub(s.widest) >= widthLasts {
		s.width, s.widest = r.batches, now
	}
	if r.large {
		s.largeUntil = now.Add(largeFor)
	}
	s.arrived = now
	s.round.requests++
	s.round.bytes, s.round.largest, s.round.last = s.round.bytes+r.bytes, max(s.round.largest, r.bytes), r.bytes
	s.round.lastBatches = r.batches
	return ended
}

func (s *Sender) noteBacklog(ended *round, now time.Time) {
	switch {
	case ended.keptUp(s.width) || ended.requests == 0:
		s.backlogSince = time.Time{}
	case s.backlogSince.IsZero():
		s.backlogSince = now
	}
}

func (s *Sender) checkSpeedup(bytes int, now time.Time) {
	switch late := s.requiredBytes > 0 && now.After(s.requiredBy); {
	case late && s.onTrial:
		s.returnToBucket(now)
	case late:
		s.heldBack = false
	case bytes >= s.requiredBytes:
		s.onTrial, s.pause = false, 0
		s.requiredBytes, s.requiredBy = int(s.bucketRate*recheckInterval.Seconds()), now.Add(recheckInterval)
	default:
		s.requiredBytes -= bytes
	}
}

// returnToBucket leaves the producer to the bucket for a while.
func (s *Sender) returnToBucket(now time.Time) {
	s.pause = min(max(2*s.pause, minTrialPause), maxTrialPause)
	s.heldBack, s.notBefore = false, now.Add(s.pause)
}
