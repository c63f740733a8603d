package write

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// request holds what the batches of one Produce request share. Only pending changes after Add.
type request struct {
	sender      *Sender
	arrived     time.Time
	firstSerial uint64
	senderBytes int  // the sender's pending bytes, including this request
	inOutage    bool // uploads were failing when the request arrived
	heldBack    bool // the latency of the object store would cap the sender's throughput: see trial.go
	quiet       bool // the sender adds little to the rate of small batches
	steady      bool // the sender is quiet, and has been sending for a whole rate window
	pending     int  // the number of batches without a result
}

// Add accepts the batches of one Produce request, in order. Each batch's Done is called exactly once. The caller must wait for the returned
// delay before handling the sender's next request; the delay throttles a held-back producer to the budget.
func (w *Writer) Add(s *Sender, batches []*Batch) (delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	// The sender's rate of small batches shares the start of the broker's rate, so that rate.remove can subtract one from the other.
	s.small.began = w.inline.rate.began
	// If the request has batches whose path the broker may choose (canChoose), decide whether the producer is held back.
	summary, bytes := w.summarizeRequest(batches)
	r := &request{
		sender: s, arrived: now, firstSerial: w.lastSerial + 1, senderBytes: s.pendingBytes + bytes,
		inOutage: w.uploader.window.failingFor() > 0,
	}
	canChoose := summary.bytes > 0 || summary.large // a large batch counts even if it is too large for a Raft log entry
	if canChoose && w.budget.configured > 0 {
		r.heldBack, delay = w.classifySender(s, summary, now)
	}
	// Small batches of a sender that sends very little (quiet), or has done so for a while (steady), may go inline at a high overall rate.
	r.quiet = w.inline.isQuiet(s, bytes, now)
	r.steady = r.quiet && s.isSteady(now)
	// While the object store is slow, idempotent batches get a later deadline: see overloadGrace.
	overloaded := w.uploader.window.isSlow()
	w.beginRequest(bytes)
	for _, b := range batches {
		if validateForCommit(b) != nil {
			b.Done(errorResult(kerr.InvalidRecord))
			continue
		}
		if e := w.rejection(b); e != nil {
			w.metrics.notCommitted.Inc()
			b.Done(errorResult(e))
			continue
		}
		if overloaded && b.isIdempotent() {
			b.Deadline = b.Deadline.Add(overloadGrace)
		}
		w.accept(b, r)
	}
	s.lastRequest = now
	s.noteRequest(summary, bytes, now)
	s.pacing.noteRequest(now)
	w.endRequest(s)
	if r.heldBack { // wake a lingering commit: even a request on another path may have filled the producer's window
		wake.One(w.inline.bulk.arrived)
	}
	// Under backpressure, senders take turns of one request each. This request ends the sender's turn.
	if s.endTurn != nil {
		s.endTurn()
		s.endTurn = nil
	}
	return delay
}

// rejection returns the error with which a batch is rejected on arrival, or nil. A batch is rejected if the writer has stopped, if the
// writer is suspended and the batch does not have acks=0, or if the batch continues the sequence of a batch whose upload failed. The caller
// holds w.mu, as for accept.
func (w *Writer) rejection(b *Batch) *kerr.Error {
	switch {
	case !w.mayStore(b):
		return kerr.NotLeaderForPartition
	case w.producers.followsFailedUpload(b):
		return kerr.NotEnoughReplicas
	}
	return nil
}

// accept numbers a batch and appends the batch to its route. If the route's order allows, the batch is placed in a buffer immediately.
func (w *Writer) accept(b *Batch, r *request) {
	w.lastSerial++
	r.sender.lastSent = w.lastSerial
	b.serial = w.lastSerial
	b.request = r
	// The rate of small batches decides whether such batches go inline. Batches that must go inline anyway do not count.
	if !w.mustGoInline(b) && w.inline.isSmall(b) {
		w.inline.countSmall(b, r.arrived)
	}
	w.setState(b, stateWaiting, nil)
	w.advanceRoutes(r.arrived)
}

// summarizeRequest summarizes the batches whose topics let the broker choose between inline and object (LatencyInline), for the decision
// whether the producer is held back. r.bytes is the size of the batches that could go inline, and r.large means that the producer
// accumulates batches above the small queue's limit. bytes is the total size of all batches.
func (w *Writer) summarizeRequest(batches []*Batch) (r requestSummary, bytes int) {
	for _, b := range batches {
		bytes += len(b.Records)
		if b.Latency != ops.LatencyInline {
			continue
		}
		// A single large record does not indicate the producer's batch size.
		isLarge := cmp.Or(b.SentBytes, len(b.Records)) > w.inline.small.maxBytes && b.Records.Count() > 1
		r.large = r.large || isLarge
		r.transactional = r.transactional || b.TransactionalID != ""
		if w.inline.canForceInline(b) {
			r.bytes += len(b.Records)
		}
	}
	return r, bytes
}
