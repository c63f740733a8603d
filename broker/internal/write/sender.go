package write

import "time"

// Sender is the producer of one connection. It is held back if the requests that it may have in flight limit it to less
// than it has to send: a producer of small batches gets a few of them through for each put. Such a producer goes
// through the log, within the broker's budget.
//
// On the bucket it shows by stalls: it sends nothing until an object is committed, and then at once, and its last
// request before the next stall is no smaller than the first. It stays on the log if it proves faster there.
//
// The zero Sender is ready. It needs the writer's mu.
type Sender struct {
	arrived  time.Time // its last request
	answered time.Time // when an object last gave one of its batches a result
	// sent and settled are the tickets of its last batch, and of the last one with such a result.
	sent, settled uint64
	round         round
	small         rate // its part of the broker's

	heldBack bool
	onBucket float64 // bytes a second, when it stalled there
	// owes are the bytes that it has yet to send by due, to prove that it needs the log.
	owes    int
	due     time.Time
	onTrial bool  // it has not proved that once
	counted int64 // the last second in which the budget has counted it

	notBefore time.Time     // until then it is not taken for held back
	pause     time.Duration // after the last failed trial
}

// round is the requests between two silences.
type round struct {
	began                          time.Time
	stalled                        bool // before it
	alone                          bool // no earlier request was in flight
	requests, bytes, largest, last int
}

// backlog reports whether the producer had more to send. One request beside others in flight does not tell.
func (r *round) backlog() bool { return (r.requests > 1 || r.alone) && 2*r.last >= r.largest }

// request is what a Sender is judged by.
type request struct {
	bytes         int  // that could go through the log
	large         bool // a batch shows that the producer can gather more records than go inline
	transactional bool
}

const (
	// speedUp is how much faster the log must make a producer within trialTime.
	speedUp   = 1.5
	trialTime = 2 * time.Second
	// needsWithin is the time in which a producer must go on sending more than the bucket took from it.
	needsWithin = time.Minute
	// After a failed trial the next one waits, twice as long each time.
	leastPause, mostPause = 10 * time.Second, 10 * time.Minute
	// largeFor is how long one large batch keeps its producer on the bucket.
	largeFor = time.Minute
	// silence ends a round. It is longer than a producer lingers by default, and shorter than a put.
	silence = 50 * time.Millisecond
	// mostDelay is the time for each of five requests in flight on the bucket. If the budget makes one wait longer, the
	// log is no faster.
	mostDelay = 70 * time.Millisecond
)

// judge takes a request in, and reports whether it goes through the log as that of a producer which is held back. The
// sender's next request must wait for the delay.
func (w *Writer) judge(s *Sender, r request, now time.Time) (heldBack bool, delay time.Duration) {
	ended := s.advance(r.bytes, now)
	switch {
	case r.large:
		s.heldBack, s.notBefore = false, now.Add(max(largeFor, s.notBefore.Sub(now)))
	case s.heldBack:
		s.prove(r.bytes, now)
	case now.Before(s.notBefore) || w.budget.delay(r.bytes, now) > mostDelay/2:
	case r.transactional && w.inline.rate.high: // it waits for its records before each commit
		w.holdBack(s, 0, now)
	case ended.stalled && s.round.stalled && ended.backlog():
		w.holdBack(s, float64(ended.bytes)/now.Sub(ended.began).Seconds(), now)
	}
	if s.heldBack && w.budget.delay(r.bytes, now) > mostDelay {
		s.giveUp(now)
	}
	if !s.heldBack {
		return false, 0
	}
	return true, w.budget.spend(s, r.bytes, now)
}

// holdBack begins a trial. What the producer has sent so far no longer keeps small writes of others from the log.
func (w *Writer) holdBack(s *Sender, onBucket float64, now time.Time) {
	s.heldBack, s.onTrial, s.onBucket = true, true, onBucket
	s.owes, s.due = int(speedUp*onBucket*trialTime.Seconds()), now.Add(trialTime)
	w.inline.rate.remove(&s.small, now)
}

// noteAnswered must come before the results of an object's batches, upon which their producers send again.
func (w *Writer) noteAnswered(placed []placedBatch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for _, b := range placed {
		b.sender.answered, b.sender.settled = now, max(b.sender.settled, b.ticket)
	}
}

// advance adds a request to the round. After a silence it begins the next one, and returns the one that has ended.
func (s *Sender) advance(bytes int, now time.Time) (ended round) {
	if gap := now.Sub(s.arrived); gap >= silence {
		ended, s.round = s.round, round{began: now, stalled: now.Sub(s.answered) < gap/4, alone: s.settled == s.sent}
	}
	s.arrived = now
	s.round.requests++
	s.round.bytes, s.round.largest, s.round.last = s.round.bytes+bytes, max(s.round.largest, bytes), bytes
	return ended
}

func (s *Sender) prove(bytes int, now time.Time) {
	switch late := s.owes > 0 && now.After(s.due); {
	case late && s.onTrial:
		s.giveUp(now)
	case late:
		s.heldBack = false
	case bytes >= s.owes:
		s.onTrial, s.pause = false, 0
		s.owes, s.due = int(s.onBucket*needsWithin.Seconds()), now.Add(needsWithin)
	default:
		s.owes -= bytes
	}
}

// giveUp leaves the producer to the bucket for a while.
func (s *Sender) giveUp(now time.Time) {
	s.pause = min(max(2*s.pause, leastPause), mostPause)
	s.heldBack, s.notBefore = false, now.Add(s.pause)
}
