package write

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// state is where a batch is on its way. DESIGN.md draws the transitions.
type state uint8

const (
	// stateNew is that of a batch that the writer has not accepted.
	stateNew state = iota
	// stateWaiting batches have no path yet, because earlier batches of their route are on another one.
	stateWaiting
	// stateBuffered batches are in a buffer, which may be open, queued, or being uploaded. They can still be taken out.
	stateBuffered
	// stateCommitting batches are in a commit that the control plane may have received.
	stateCommitting
	// stateDone batches have their result.
	stateDone
)

// transitions has the states that may follow each state.
var transitions = [...][]state{
	stateNew:        {stateWaiting},
	stateWaiting:    {stateBuffered, stateDone},
	stateBuffered:   {stateCommitting, stateWaiting, stateDone},
	stateCommitting: {stateDone, stateWaiting},
	stateDone:       {stateWaiting}, // only as a copy that is added again
}

// setState is the only function that changes the state of a batch. It keeps the batch's route, buffer and sender consistent with that
// state. into is the buffer for stateBuffered, and nil otherwise. It needs mu, as all functions in this file but update do.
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
		w.markChanged(b.route)
	}
}

func (w *Writer) enterBuffer(b *Batch, into *buffer) {
	b.buffer = into
	into.add(b)
	b.route.placed++
	if into.path == pathObject {
		b.request.sender.objectBytes.Add(int64(len(b.Records)))
	}
}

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

// update calls change with mu held. Only afterwards do the waiting batches of the changed routes get their paths. So a change may
// complete several batches of a route, or fail those behind them, without any of them moving in between.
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

// failAlone gives a batch an error, and leaves the later batches of its producer to the caller.
func (w *Writer) failAlone(b *Batch, e *kerr.Error) {
	w.metrics.notCommitted.Inc()
	w.finish(b, errorResult(e))
}

// fail gives a batch an error, and also the later batches of its producer.
func (w *Writer) fail(b *Batch, e *kerr.Error) {
	w.failAlone(b, e)
	w.failSuccessors(b, e)
}

// failSuccessors fails the pending batches that an idempotent producer has sent after one that has failed with e. They would leave a
// gap in its sequence. None of them may be in a commit that was sent, since their error tells the producer that they are not stored.
func (w *Writer) failSuccessors(failed *Batch, e *kerr.Error) {
	if e != kerr.NotLeaderForPartition { // which sends the producer to another broker, and so applies to them too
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
