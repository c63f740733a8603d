package write

import (
	"slices"
	"time"
)

// A producer has at most five requests in flight. If a few of its bytes wait in an object for the commit interval, all its
// later records wait behind them. So objects are closed between requests, and early if their producers have stalled.
const (
	// fullBytes closes an object after the request that reaches it. On a slow store fewer do: see window.
	fullBytes = 8 << 20
	// stalledBytes closes an object if none of its producers can send more. That adds at most a few PUTs, at the rates where
	// objects are neither small nor full.
	stalledBytes = 4 << 20
	// backlogBytes does the same if the last of them has more to send. Its objects are then as large as they would have become,
	// so a byte costs no more. The size is the budget: four PUTs for a MiB cost a quarter of what Kafka pays to replicate it.
	backlogBytes = 256 << 10
)

// sentRequest is one of a sender's latest requests.
type sentRequest struct {
	lastSerial uint64
	bytes      int
	at         time.Time
}

// requestWindow holds a sender's latest requests, oldest first.
type requestWindow [usualInFlight]sentRequest

func (r *requestWindow) add(request sentRequest) {
	copy(r[:], r[1:])
	r[len(r)-1] = request
}

// showsBacklog reports whether the requests came at once, and the last was still full. A producer that keeps up puts what has
// accumulated into its first requests, and sends the others as its linger time passes.
func (r *requestWindow) showsBacklog() bool {
	return r[len(r)-1].at.Sub(r[0].at) < roundGap && !r.isCaughtUp()
}

// isCaughtUp reports whether the producer had little left for its last request.
func (r *requestWindow) isCaughtUp() bool {
	last := r[len(r)-1]
	return slices.ContainsFunc(r[:], func(earlier sentRequest) bool { return earlier.bytes > 2*last.bytes })
}

// isStalled reports whether the sender probably has to wait for an object before its next request.
func (s *Sender) isStalled() bool { return s.window[0].lastSerial > s.lastCommitted }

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
	isWorthPut := o.bytes >= stalledBytes || (o.bytes >= backlogBytes && s.window.showsBacklog())
	if !isWorthPut {
		return
	}
	keepsUp := w.objects.inFlight < maxInFlight && w.interval() == w.config.CommitInterval // the store and the control plane
	maySend := func(b *Batch) bool { return !b.request.sender.isStalled() }
	if keepsUp && s.isStalled() && !slices.ContainsFunc(o.batches, maySend) {
		w.closeObject(&w.objects)
	}
}
