package write

import "slices"

// A producer has at most five requests in flight. If a few of its bytes wait in an object for the commit interval, all
// that it has yet to send waits behind them. So objects end between requests, and early if their producers have stalled.
const (
	// fullBytes close an object after the request that reaches them.
	fullBytes = 8 << 20
	// stalledBytes are enough if no producer of the object can send more. That adds at most a few PUTs at the rates
	// where objects are neither small nor full.
	stalledBytes = 4 << 20
)

// requestWindow has the last ticket of each of a sender's latest requests, the oldest first.
type requestWindow [usualInFlight]uint64

func (r *requestWindow) add(ticket uint64) {
	copy(r[:], r[1:])
	r[len(r)-1] = ticket
}

// isStalled reports whether the sender probably has to wait for an object before its next request.
func (s *Sender) isStalled() bool { return s.window[0] > s.settled }

// endRequest closes the open object if more records are not worth waiting for. It needs mu.
func (w *Writer) endRequest(s *Sender) {
	s.window.add(w.ticket)
	o := w.open
	if o == nil || o.bytes < stalledBytes {
		return
	}
	keepsUp := w.inFlight < maxInFlight && w.interval() == w.config.CommitInterval // the store and the control plane
	maySend := func(b *Batch) bool { return !b.sender.isStalled() }
	if o.bytes >= fullBytes || keepsUp && s.isStalled() && !slices.ContainsFunc(o.batches, maySend) {
		w.flush()
	}
}
