package write

import (
	"sync"
	"time"
)

// A request's time-out runs from when it is read. So while uploads wait for the store, the backlog must stay with the
// producers: the connections that have caused it are not read, and then take turns, one request each.

const (
	// lightBytes is what a sender may have waiting for the store without being made to wait itself.
	lightBytes = 256 << 10
	// turnTime is how long a sender may take to use its turn. It may have nothing more to send.
	turnTime = 20 * time.Millisecond
	// overloadGrace is added to the time-out of idempotent batches while the store is slow. franz-go asks for 10 s and waits
	// for 20, and a batch that is stored after its producer has given up is only recognized as a duplicate later.
	overloadGrace = 8 * time.Second
	// maxHold is a little less than clients wait for a response by default.
	maxHold = 25 * time.Second
)

// AwaitRoom returns when the sender's next request may be read, or stop is closed.
func (w *Writer) AwaitRoom(s *Sender, stop <-chan struct{}) {
	w.awaitCommits(s, stop)
	w.awaitStore(s, stop)
}

// awaitCommits holds back a sender with many batches while commits are behind: see fairness.go.
func (w *Writer) awaitCommits(s *Sender, stop <-chan struct{}) {
	if !w.addsToBacklog(s) {
		return
	}
	defer w.countBackpressure(time.Now())
	results := &w.uploader.window.changed
	for changed := results.Next(); w.addsToBacklog(s); changed = results.Next() {
		select {
		case <-changed:
		case <-stop:
			return
		}
	}
}

func (w *Writer) countBackpressure(since time.Time) {
	w.metrics.backpressure.Add(time.Since(since).Seconds())
}

// IsBehindWith reports whether the sender has to wait for the store.
func (w *Writer) IsBehindWith(s *Sender) bool {
	return s.objectBytes.Load() > lightBytes && (w.uploader.window.waiting.Load() > 0 || len(w.turn) > 0)
}

// awaitStore holds back a sender with many bytes in objects until it has the turn, and no upload waits.
func (w *Writer) awaitStore(s *Sender, stop <-chan struct{}) {
	if !w.IsBehindWith(s) {
		return
	}
	window := w.uploader.window
	defer w.countBackpressure(time.Now())
	limit := time.NewTimer(maxHold)
	defer limit.Stop()

	endTurn := func() {}
	for turn := w.turn; ; {
		changed := window.changed.Next()
		hasTurn := turn == nil
		if hasTurn && window.waiting.Load() == 0 {
			break
		}
		if s.objectBytes.Load() <= lightBytes && window.failingFor() > 0 { // in an outage it may have small writes to send
			endTurn()
			return
		}
		if !hasTurn && window.failingFor() == 0 {
			changed = nil // it would lose its place in the channel's queue
		}
		select {
		case turn <- struct{}{}:
			turn = nil
			endTurn = sync.OnceFunc(func() { <-w.turn })
		case <-changed:
		case <-limit.C:
			endTurn()
			return
		case <-stop:
			endTurn()
			return
		}
	}
	if !window.isSlow() { // the window is still opening, and turns would keep the requests from being read in parallel
		endTurn()
		return
	}
	s.endTurn = endTurn
	time.AfterFunc(turnTime, endTurn)
}
