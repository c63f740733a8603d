package write

import (
	"slices"
	"time"
)

// While producers send more than the object store can accept, uploads wait in a queue for several seconds. A light sender sends little and
// has not caused the queue, but may time out while waiting. The batches of light senders therefore go into separate express objects, which
// are uploaded first. Callers of the functions in this file hold w.mu.

const (
	// expressLinger is how long an express object stays open. These objects are small, and each costs a PUT.
	expressLinger = 500 * time.Millisecond
	// maxExpressInFlight is high enough for express objects to follow without a gap when each upload takes 8 s.
	maxExpressInFlight = 16
	// lightPerObject limits a light sender to this fraction of a full object. When the object store has little bandwidth, larger senders
	// would fill the express objects too.
	lightPerObject = 4
)

// isLight reports whether a batch may use the express lane, because the batch's sender had few bytes pending, relative to the object
// store's current throughput. Such a sender has not caused the backlog of uploads. A batch with acks=0 is never light, because its producer
// does not wait for a response.
func (w *Writer) isLight(b *Batch) bool {
	if b.Unacknowledged || b.request.senderBytes > lightBytes {
		return false
	}
	return b.request.senderBytes <= w.uploader.window.objectBytes()/lightPerObject
}

// hasExpressLane reports whether regular uploads have a backlog and another express object may be started.
func (w *Writer) hasExpressLane() bool {
	return w.express.inFlight < w.express.maxInFlight && w.uploader.window.hasBacklog()
}

// moveIfLight takes a route's batches out of their regular objects if all the batches are light, meaning that their sender had few bytes
// pending. The batches can then use express objects. The regular objects were filled before the object store slowed down.
func (w *Writer) moveIfLight(r *route) {
	isHeavy := func(b *Batch) bool { return !w.isLight(b) }
	isLight := !slices.ContainsFunc(r.batches[:r.placed], isHeavy) // a route moves as a whole, to preserve its order
	canPassQueue := r.canMove() && w.hasExpressLane()
	if isLight && canPassQueue {
		w.reroute(r)
	}
}
