package write

import "slices"

// This file decides when an object closes before the commit interval ends. A producer has at most five requests in flight. If a few of the
// producer's bytes wait in an open object, all later records wait too. Objects are therefore closed between requests, and are closed early
// if their producers have stalled.
const (
	// fullBytes is the size at which an object is closed, after the request that reaches the size. The size is lower while the object store
	// is slow: see window.objectBytes.
	fullBytes = 8 << 20
	// backlogBytes is the size from which an object closes early if all its producers are stalled and the last producer has a backlog. Such
	// an object would not have grown any further, so the cost per byte is unchanged. The value is a cost limit: four PUTs per MiB cost a
	// quarter of what Kafka pays to replicate that MiB.
	backlogBytes = 256 << 10
)

// beginRequest closes the open object if a request of the given size does not fit. If two objects shared a request, each object would have
// to copy its part or keep the whole request in memory. The caller holds w.mu, as for endRequest.
func (w *Writer) beginRequest(bytes int) {
	if o := w.objects.open; o != nil && o.bytes+bytes > objectBytes {
		w.closeObject(&w.objects)
	}
}

// endRequest closes the open object after a request from s if the object is full, or if waiting would not add more records.
func (w *Writer) endRequest(s *Sender) {
	o := w.objects.open
	if o == nil {
		return
	}
	if o.bytes >= w.uploader.window.objectBytes() {
		w.closeObject(&w.objects)
		return
	}
	// hasBacklog means that the producer probably has more to send, and so would gain from an earlier response.
	isWorthPut := o.bytes >= backlogBytes && s.rounds.hasBacklog()
	if !isWorthPut {
		return
	}
	// Close early only if the object store and the control plane both keep up: few objects are in flight, and the commit interval has not
	// been extended to lower the control plane's load.
	keepsUp := w.objects.inFlight < maxInFlight && w.interval() == w.config.CommitInterval
	// isWaiting means that a sender has used up the usual five in-flight requests.
	maySend := func(b *Batch) bool { return !b.request.sender.isWaiting() }
	// A producer with a higher in-flight limit never stalls. An early close would lower that producer's latency, but multiply the PUTs.
	willNotGrow := s.hasFullWindow() && !slices.ContainsFunc(o.batches, maySend)
	// canJoinWindow means that the sender's requests in earlier objects will get responses, after which the sender can add to this object.
	if keepsUp && willNotGrow && !w.canJoinWindow(s) {
		w.closeObject(&w.objects)
	}
}

// canJoinWindow reports whether the sender's in-flight requests are split between the open object and earlier objects, although they would
// all fit into one object. The responses for the earlier objects will let the sender add to the open object. If the open object closed now,
// the requests would stay split, and every round would cost two PUTs.
func (w *Writer) canJoinWindow(s *Sender) bool {
	window := int(s.objectBytes.Load())
	fitsOneObject := window < w.uploader.window.objectBytes()
	return fitsOneObject && w.objects.open.bytesOf(s) < window
}

// isWaiting reports whether the sender has as many requests in flight as most producers allow.
func (s *Sender) isWaiting() bool { return s.pendingRequests >= usualInFlight }
