package write

import (
	"sync"
	"time"
)

// This file implements backpressure. A request's timeout starts when the broker reads the request, so while uploads are queued, the backlog
// must stay in the producers. The broker stops reading from the connections that caused the backlog. Those connections then take turns,
// with one request per turn.

const (
	// lightBytes is how many bytes a sender may have waiting for the object store before backpressure applies to the sender.
	lightBytes = 256 << 10
	// turnTime is how long a sender may take to use its turn. The limit is needed because the sender may have nothing more to send.
	turnTime = 20 * time.Millisecond
	// overloadGrace is added to the timeout of idempotent batches while the object store is slow. franz-go requests 10 s but waits for 20
	// s, and a batch that is stored after its producer has timed out is only recognized as a duplicate later.
	overloadGrace = 8 * time.Second
	// maxHold is the longest time for which awaitStore blocks a sender. The value is slightly below the default response timeout of
	// clients.
	maxHold = 25 * time.Second
)

// AwaitRoom applies backpressure by blocking until the sender's next request may be read, or until stop is closed.
func (w *Writer) AwaitRoom(s *Sender, stop <-chan struct{}) {
	w.awaitCommits(s, stop)
	w.awaitStore(s, stop)
}

// awaitCommits blocks a sender with many pending batches while commits have a backlog. See fairness.go.
func (w *Writer) awaitCommits(s *Sender, stop <-chan struct{}) {
	if !w.addsToBacklog(s) {
		return
	}
	defer w.countBackpressure(time.Now())
	// The upload window's signal also fires whenever batches get their results.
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

// IsBehindWith reports whether backpressure from the object store applies to the sender: the sender has more than lightBytes in objects,
// and either uploads are queued or a sender has the turn.
func (w *Writer) IsBehindWith(s *Sender) bool {
	return s.objectBytes.Load() > lightBytes && (w.uploader.window.waiting.Load() > 0 || len(w.turn) > 0)
}

// awaitStore blocks a sender that has over lightBytes waiting for uploads, until the sender has the turn and no upload is queued, or for at
// most maxHold. The turn is the permission to read one request, and only one sender has the turn at a time. A sender takes the turn by
// sending to w.turn. The turn ends with the sender's next request, or after turnTime.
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
		// The local turn is set to nil once the sender has the turn, which disables the send below.
		hasTurn := turn == nil
		if hasTurn && window.waiting.Load() == 0 {
			break
		}
		if s.objectBytes.Load() <= lightBytes && window.failingFor() > 0 { // in an outage the sender may have small writes to send
			endTurn()
			return
		}
		if !hasTurn && window.failingFor() == 0 {
			changed = nil // waking up would lose the sender's place in the queue for w.turn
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
	if !window.isSlow() { // the upload window is still growing, and turns would prevent reading requests in parallel
		endTurn()
		return
	}
	s.endTurn = endTurn
	time.AfterFunc(turnTime, endTurn)
}
