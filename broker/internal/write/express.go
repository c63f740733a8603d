package write

import (
	"slices"
	"time"
)

// While the store takes less than the producers send, the uploads wait in a queue of several seconds. A producer that sends
// little has not caused that, and may give up sooner than its turn comes. So its batches get objects of their own, which are
// uploaded first. The functions in this file need mu.

const (
	// expressLinger is how long an express object stays open. These objects are small, and each costs a PUT.
	expressLinger = 500 * time.Millisecond
	// maxExpressInFlight lets express objects follow one another on a store that needs 8 s for each.
	maxExpressInFlight = 16
	// lightPerObject light senders fill one object together. On a narrow store, larger ones would fill the express objects too.
	lightPerObject = 4
)

// isLight reports whether a batch's sender had little pending, for what the store takes now. A batch with acks=0 never is, because its
// producer waits for nothing.
func (w *Writer) isLight(b *Batch) bool {
	if b.Unacknowledged || b.request.senderBytes > lightBytes {
		return false
	}
	return b.request.senderBytes <= w.uploader.window.objectBytes()/lightPerObject
}

func (w *Writer) hasExpressLane() bool {
	return w.express.inFlight < w.express.maxInFlight && w.uploader.window.hasBacklog()
}

// moveIfLight takes a light route out of the objects that were filled before the store slowed down.
func (w *Writer) moveIfLight(r *route) {
	isHeavy := func(b *Batch) bool { return !w.isLight(b) }
	isLight := !slices.ContainsFunc(r.batches[:r.placed], isHeavy) // a route moves as a whole, which keeps its order
	canPassQueue := r.canMove() && w.hasExpressLane()
	if isLight && canPassQueue {
		w.reroute(r)
	}
}
