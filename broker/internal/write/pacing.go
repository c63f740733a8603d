package write

import "time"

// A producer spends its five requests just after its responses. Its later records then miss the open object, and wait for the responses
// to that one and for another interval. A paced producer is told to send nothing until shortly before the next object closes. The same
// requests get into the same object, but they bring all records of the interval.
const (
	// paceLead is how long before an object closes the requests should begin to arrive. It is five times the linger time of Java.
	paceLead = 25 * time.Millisecond
	// maxPause bounds the pause with a long commit interval, because the client sends no other request on that connection either.
	maxPause = time.Second
)

// pacing is how promptly a paced sender resumes. It needs the writer's mu.
type pacing struct {
	resumesAt time.Time     // the end of its pause; zero once a request has followed that
	lag       time.Duration // from the end of its last pause to its next request, which includes a round trip
}

func (p *pacing) noteRequest(now time.Time) {
	if !p.resumesAt.IsZero() && !now.Before(p.resumesAt) {
		p.lag = now.Sub(p.resumesAt)
		p.resumesAt = time.Time{}
	}
}

// Pace returns how long a sender that is about to get a response should wait before its next request. That is advice: nothing depends on
// the producer's following it.
func (w *Writer) Pace(s *Sender) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	// A producer that does not keep up is better served by objects that close early, or by the Raft log.
	keepsUp := s.rounds.haveKeptUp() && s.lastInline <= s.rounds.afterSerial
	if !keepsUp || !w.objects.closedOnTime { // nobody knows when an object will be full
		return 0
	}
	closesAt := w.objects.lastClosed.Add(w.interval())
	if w.objects.open != nil {
		closesAt = w.objects.closesAt
	}
	now := time.Now()
	pause := min(max(closesAt.Sub(now)-paceLead-s.pacing.lag, 0), maxPause).Truncate(time.Millisecond)
	s.pacing.resumesAt = now.Add(pause)
	return pause
}
