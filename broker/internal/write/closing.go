package write

import "slices"

// A producer has at most five requests in flight. If a few of its bytes wait in an object for the commit interval, all its
// later records wait behind them. So objects are closed between requests, and early if their producers have stalled.
const (
	// fullBytes closes an object after the request that reaches it. On a slow store fewer do: see window.
	fullBytes = 8 << 20
	// stalledBytes closes an object if none of its producers can send more. That adds at most a few PUTs, at the rates where
	// objects are neither small nor full.
	stalledBytes = 4 << 20
)

// requestWindow holds the last serial of each of a sender's latest requests, oldest first.
type requestWindow [usualInFlight]uint64

func (r *requestWindow) add(serial uint64) {
	copy(r[:], r[1:])
	r[len(r)-1] = serial
}

// isStalled reports whether the sender probably has to wait for an object before its next request.
func (s *Sender) isStalled() bool { return s.window[0] > s.lastCommitted }

// endRequest closes the open object if more records are not worth waiting for. It needs mu.
func (w *Writer) endRequest(s *Sender) {
	s.window.add(w.lastSerial)
	o := w.open
	if o == nil {
		return
	}
	if o.bytes >= w.uploader.window.objectBytes() {
		w.closeObject()
		return
	}
	if o.bytes < stalledBytes {
		return
	}
	keepsUp := w.inFlight < maxInFlight && w.interval() == w.config.CommitInterval // the store and the control plane
	maySend := func(b *Batch) bool { return !b.sender.isStalled() }
	if keepsUp && s.isStalled() && !slices.ContainsFunc(o.batches, maySend) {
		w.closeObject()
	}
}
