package write

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
)

// maxInFlight is lane.maxInFlight for pathObject.
const maxInFlight = 8

// lane is a path through the object store. One object is open, while earlier objects are uploaded concurrently. Writer.mu guards the
// fields, and is held by the callers of all functions in this file except the last three.
type lane struct {
	path path
	// While maxInFlight objects are being uploaded or committed, the open object stays open past closesAt, until it is full.
	maxInFlight int

	open         *buffer   // nil if no batch is buffered
	closesAt     time.Time // when the open object is due to close
	inFlight     int
	lastClosed   time.Time
	closedOnTime bool            // the last closed object was not closed early
	lastDone     <-chan struct{} // closed when the batches of the last closed object have their results
}

// newLane returns an idle lane. lastDone is already closed, because the first object has no earlier object to wait for.
func newLane(p path, maxInFlight int) lane {
	none := make(chan struct{})
	close(none)
	return lane{path: p, maxInFlight: maxInFlight, lastDone: none}
}

func (w *Writer) laneOf(p path) *lane {
	if p == pathExpress {
		return &w.express
	}
	return &w.objects
}

// objectFor returns the object that takes b: the lane's open object, or a new object if b does not fit. A regular object may grow to the
// hard limit (objectBytes), because endRequest closes a full regular object between requests. An express object is closed here, as soon as
// the batch would exceed the size that suits the object store's throughput.
func (w *Writer) objectFor(l *lane, b *Batch) *buffer {
	maxBytes := objectBytes
	if l.path == pathExpress {
		maxBytes = w.uploader.window.objectBytes()
	}
	if l.open != nil && !w.hasCapacity(l.open, b, maxBytes) {
		w.closeObject(l)
	}
	if l.open == nil {
		w.openObject(l)
	}
	return l.open
}

// openObject starts an object, the timer that closes the object, and the periodic reviews that reroute or fail batches if the object is
// slow to commit.
func (w *Writer) openObject(l *lane) {
	o := w.newBuffer(l.path)
	l.open = o
	w.startReviews(o)
	linger := expressLinger
	if l.path == pathObject {
		linger = w.linger()
	}
	l.closesAt = time.Now().Add(linger)
	time.AfterFunc(linger, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.closeIfOverdue(l)
	})
}

func (l *lane) isOverdue() bool { return !time.Now().Before(l.closesAt) }

// closeIfOverdue closes the lane's open object if its time is up, unless the lane already has maxInFlight objects in flight.
func (w *Writer) closeIfOverdue(l *lane) {
	isDue := l.open != nil && l.isOverdue()
	if isDue && l.inFlight < l.maxInFlight {
		w.closeObject(l)
	}
}

// closeObject closes the open object, and starts the upload and the commit in the background. A lane's objects are committed in order: each
// waits for the previous object's done channel.
func (w *Writer) closeObject(l *lane) {
	o := l.open
	o.isClosed = true
	l.open = nil
	l.lastClosed = time.Now()
	l.closedOnTime = l.isOverdue()
	l.inFlight++
	previousDone := l.lastDone
	done := make(chan struct{})
	l.lastDone = done
	// Enter the upload window under w.mu, so that uploads are admitted in the order in which their objects closed.
	place := w.uploader.window.enter(o.bytes, l.path == pathExpress)
	// No producer resends a batch with acks=0, so the upload window attempts such an object even if the upload is likely to be too late.
	place.notResent = slices.ContainsFunc(o.batches, func(b *Batch) bool { return b.Unacknowledged })
	go func() {
		outcome := w.storeObject(o, place, previousDone)
		w.update(func() {
			l.inFlight--
			w.deliverResults(outcome)
			o.dropRemoved()
			close(done)
			w.closeIfOverdue(l)
		})
	}()
}

// storeObject uploads and commits an object. place is the object's place in the upload window. Even after a failure, storeObject returns
// only once the lane's previous object has its results, which previousDone signals.
func (w *Writer) storeObject(o *buffer, place *upload, previousDone <-chan struct{}) outcome {
	if placed := o.layOut(); w.uploadInTurn(o, placed, place, previousDone) {
		return w.commit(file{buffer: o}, placed)
	}
	w.update(o.dropRemoved) // release memory now: the previous object may wait for the object store for minutes
	<-previousDone
	return outcome{buffer: o, err: errNotUploaded}
}

// uploadInTurn uploads an object, and then waits until the lane's previous object and any predecessors on other paths have their results.
// The result is true if the object is ready to commit. The upload is retried until the latest deadline of the object's batches.
func (w *Writer) uploadInTurn(o *buffer, placed []placedBatch, place *upload, previousDone <-chan struct{}) bool {
	ctx, cancel := context.WithDeadline(o.ctx, o.deadline())
	defer cancel()
	body := o.content(placed)
	defer body.Release()
	if o.path == pathObject {
		// The number of rows (one per partition) that the commit adds to the control plane determines the next commit interval.
		w.lastRows.Store(rowsOf(placed))
	}
	began := time.Now()
	err := w.uploader.put(ctx, place, o.key, body)
	w.metrics.putTime.Observe(time.Since(began).Seconds())
	w.metrics.written.Observe(float64(o.bytes))
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		w.warn("kafka: uploading records to the object store timed out; producers will retry",
			"object", o.key, "bytes", o.bytes, "error", err)
	}
	if err != nil || wake.Wait(o.ctx, previousDone) != nil {
		return false
	}
	w.awaitOtherPaths(o)
	// Pass the content to the read cache, so that this broker need not download the object for its consumers.
	w.config.Uploaded(o.key, body)
	return true
}

// awaitOtherPaths blocks until no batch of the object has a pending predecessor on another path. No batch can gain such a predecessor
// afterwards. Only regular objects wait, because a batch enters any other path only if all predecessors are on that path too.
func (w *Writer) awaitOtherPaths(o *buffer) {
	if o.path != pathObject {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range o.batches {
		for b.buffer == o && !b.route.hasOnlyObjects() {
			w.completed.Wait()
		}
	}
}
