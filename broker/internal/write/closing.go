package write

import "slices"

// A producer has at most five requests in flight. If a few of its bytes wait in an object for the commit interval, all its
// later records wait behind them. So objects are closed between requests, and early if their producers have stalled.
const (
	// fullBytes closes an object after the request that reaches it. On a slow store fewer do: see window.
	fullBytes = 8 << 20
	// backlogBytes closes an object if none of its producers can send more, and the last of them has more to send. Its objects are then
	// as large as they would have become, so a byte costs no more. The size is the budget: four PUTs for a MiB cost a quarter of what
	// Kafka pays to replicate it.
	backlogBytes = 256 << 10
)

// beginRequest closes the open object if a request does not fit into it. Two objects that shared the request would each copy their part,
// or else keep all of it in memory. It needs mu, as endRequest does.
func (w *Writer) beginRequest(bytes int) {
	if o := w.objects.open; o != nil && o.bytes+bytes > objectBytes {
		w.closeObject(&w.objects)
	}
}

// endRequest closes the open object if more records are not worth waiting for.
func (w *Writer) endRequest(s *Sender) {
	o := w.objects.open
	if o == nil {
		return
	}
	if o.bytes >= w.uploader.window.objectBytes() {
		w.closeObject(&w.objects)
		return
	}
	isWorthPut := o.bytes >= backlogBytes && s.rounds.hasBacklog()
	if !isWorthPut {
		return
	}
	keepsUp := w.objects.inFlight < maxInFlight && w.interval() == w.config.CommitInterval // the store and the control plane
	maySend := func(b *Batch) bool { return !b.request.sender.isWaiting() }
	// A producer with a higher limit of requests is never stalled. An early close would lower its latency, but multiply the PUTs.
	willNotGrow := s.hasFullWindow() && !slices.ContainsFunc(o.batches, maySend)
	if keepsUp && willNotGrow && !w.canJoinWindow(s) {
		w.closeObject(&w.objects)
	}
}

// canJoinWindow reports whether earlier objects hold a part of the sender's full window, although all of it would fit into one. Their
// responses will let it add to the open object. If that closed now, the window would stay split, and every round would cost two PUTs.
func (w *Writer) canJoinWindow(s *Sender) bool {
	window := int(s.objectBytes.Load())
	fitsOneObject := window < w.uploader.window.objectBytes()
	return fitsOneObject && w.objects.open.bytesOf(s) < window
}

// isWaiting reports whether the sender has as many requests in flight as most producers allow.
func (s *Sender) isWaiting() bool { return s.pendingRequests >= usualInFlight }
