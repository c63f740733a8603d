package write

import "time"

// A producer uses up its five in-flight requests right after responses arrive. Later records then miss the open object, and wait for that
// object's responses plus another commit interval. Pacing tells the producer to send nothing until shortly before the next object closes.
// The same requests reach the same object, but now carry all records of the interval.
const (
	// paceLead is how long before an object closes the requests should start to arrive. The value is five times the Java client's linger
	// time.
	paceLead = 25 * time.Millisecond
	// maxPause bounds the pause when the commit interval is long, because a paused client sends no requests at all on that connection.
	maxPause = time.Second
)

// pacing measures how promptly a paced sender resumes. Writer.mu guards the fields.
type pacing struct {
	isPaused  bool          // a pause was assigned, and no request has arrived since its end
	resumesAt time.Time     // the end of the sender's last pause
	lag       time.Duration // from the end of the last pause to the next request, including a network round trip
}

// noteRequest measures how long after the end of its pause the sender's next request arrived (lag). Pace shortens the next pause by that
// time. Requests that arrive during the pause are ignored.
func (p *pacing) noteRequest(now time.Time) {
	if p.isPaused && !now.Before(p.resumesAt) {
		p.lag = now.Sub(p.resumesAt)
		p.isPaused = false
	}
}

// Pace returns how long a sender that is about to get a response should wait before its next request. The pause ends shortly before the
// next object closes, so that the producer's few requests carry all records of the commit interval. The pause is advisory, and a producer
// may ignore it.
func (w *Writer) Pace(s *Sender) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	// A producer keeps up if its in-flight requests sufficed for its data in a recent round. Any other producer is better served by objects
	// that close early, or by the Raft log. The second term means that no batch of the current round was committed inline.
	keepsUp := s.rounds.haveKeptUp() && s.lastInline <= s.rounds.afterSerial
	if !keepsUp || !w.objects.closedOnTime { // the time at which an object fills up is unpredictable
		return 0
	}
	closesAt := w.objects.lastClosed.Add(w.interval())
	if w.objects.open != nil {
		closesAt = w.objects.closesAt
	}
	now := time.Now()
	// paceLead is the margin before the close, and lag is how late the sender's request came after the previous pause.
	pause := min(max(closesAt.Sub(now)-paceLead-s.pacing.lag, 0), maxPause).Truncate(time.Millisecond)
	s.pacing.isPaused = true
	s.pacing.resumesAt = now.Add(pause)
	return pause
}
