package write

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// state is a batch's stage in the write path. DESIGN.md has a diagram of the transitions.
type state uint8

const (
	// stateNew batches have not been accepted by the writer.
	stateNew state = iota
	// stateWaiting batches have no path yet, because earlier batches of their route are on a different path.
	stateWaiting
	// stateBuffered batches are in a buffer, which may be open, queued, or being uploaded. They can still be taken out.
	stateBuffered
	// stateCommitting batches are in a commit that the control plane may have received.
	stateCommitting
	// stateDone batches have their result.
	stateDone
)

// transitions lists the states that may follow each state.
var transitions = [...][]state{
	stateNew:        {stateWaiting},
	stateWaiting:    {stateBuffered, stateDone},
	stateBuffered:   {stateCommitting, stateWaiting, stateDone},
	stateCommitting: {stateDone, stateWaiting},
	stateDone:       {stateWaiting}, // only as a copy that is added again
}

// setState is the only function that changes the state of a batch. The batch's route, buffer and sender are kept consistent with the state.
// into is the buffer for stateBuffered, and nil otherwise. The caller holds w.mu, as for all functions in this file except update.
func (w *Writer) setState(b *Batch, to state, into *buffer) {
	from := b.state
	if !slices.Contains(transitions[from], to) {
		panic(fmt.Sprintf("write: a batch cannot go from state %d to %d", from, to))
	}
	b.state = to
	if b.buffer != nil && to != stateCommitting {
		w.leaveBuffer(b)
	}
	switch {
	// The batch is being accepted. A retry is a copy of a finished batch, and so starts in stateDone.
	case from == stateNew || from == stateDone:
		w.countPending(b, 1)
		w.enterRoute(b)
	case to == stateBuffered:
		w.enterBuffer(b, into)
	case to == stateDone:
		w.countPending(b, -1)
		b.route.remove(b)
	}
	if to == stateWaiting || to == stateDone {
		// The route's waiting batches may now be placed: the next advanceRoutes checks.
		w.markChanged(b.route)
	}
}

// enterBuffer adds a batch to a buffer, and updates the counters of the batch's route and sender.
func (w *Writer) enterBuffer(b *Batch, into *buffer) {
	b.buffer = into
	into.add(b)
	b.route.placed++
	if into.path == pathObject {
		b.request.sender.objectBytes.Add(int64(len(b.Records)))
	}
}

// leaveBuffer reverses enterBuffer, and discards the buffer if the batch was its last.
func (w *Writer) leaveBuffer(b *Batch) {
	from := b.buffer
	b.buffer = nil
	from.remove(b)
	b.route.placed--
	if from.path == pathObject {
		b.request.sender.objectBytes.Add(-int64(len(b.Records)))
	}
	if from.pending == 0 {
		w.discard(from)
	}
}

// update calls change with w.mu held, then assigns paths to the waiting batches of the changed routes, and wakes waiters. Because paths are
// assigned afterwards, change may complete or fail several batches of a route without any batch moving in between.
func (w *Writer) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	w.advanceRoutes(time.Now())
	w.completed.Broadcast()
	w.uploader.window.changed.Wake()
}

// finish gives a batch its result.
func (w *Writer) finish(b *Batch, result Result) {
	w.setState(b, stateDone, nil)
	b.Done(result)
}

// failAlone fails one batch. The caller must handle the later batches of the same producer.
func (w *Writer) failAlone(b *Batch, e *kerr.Error) {
	w.metrics.notCommitted.Inc()
	w.finish(b, errorResult(e))
}

// fail fails a batch and the batches that continue its sequence.
func (w *Writer) fail(b *Batch, e *kerr.Error) {
	w.failAlone(b, e)
	w.failSuccessors(b, e)
}

// failSuccessors fails the pending batches that an idempotent producer sent after a batch that failed with e, because they would leave a
// gap in the sequence. No successor may be in a commit that was sent, because the error tells the producer that the batch is not stored.
// The successors normally get NOT_ENOUGH_REPLICAS, which makes the producer resend them.
func (w *Writer) failSuccessors(failed *Batch, e *kerr.Error) {
	if e != kerr.NotLeaderForPartition { // that error redirects the producer to another broker, so it applies to the successors too
		e = kerr.NotEnoughReplicas
	}
	for _, b := range failed.successors() {
		w.failAlone(b, e)
	}
}

// successors returns the pending batches that continue the sequence of a batch.
func (b *Batch) successors() (later []*Batch) {
	if !b.isIdempotent() {
		return nil
	}
	for _, other := range b.route.batches {
		if other.serial > b.serial && other.Records.ProducerEpoch() == b.Records.ProducerEpoch() {
			later = append(later, other)
		}
	}
	return later
}
