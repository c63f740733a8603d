package write

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/wake"
)

// maxInFlight is lane.maxInFlight for pathObject.
const maxInFlight = 8

// lane is a path through the object store. One object is open, while earlier ones are uploaded side by side. Its fields need the writer's
// mu, as all functions in this file but the last three do.
type lane struct {
	path path
	// With maxInFlight objects being uploaded or committed, the open one stays open past its time, until it is full.
	maxInFlight int

	open         *buffer   // nil if no batch is buffered
	closesAt     time.Time // when the time of the open object ends
	inFlight     int
	lastClosed   time.Time
	closedOnTime bool            // the object that was closed last had used up its time
	lastDone     <-chan struct{} // closed when the object that was closed last has its results
}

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

// objectFor returns the open object of a lane, which is a new one unless there is room for a batch.
func (w *Writer) objectFor(l *lane, b *Batch) *buffer {
	maxBytes := objectBytes
	if l.path == pathExpress {
		maxBytes = w.uploader.window.objectBytes()
	}
	if l.open != nil && !w.hasRoom(l.open, b, maxBytes) {
		w.closeObject(l)
	}
	if l.open == nil {
		w.openObject(l)
	}
	return l.open
}

// openObject starts an object, and the timer that closes it.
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

func (w *Writer) closeIfOverdue(l *lane) {
	isDue := l.open != nil && l.isOverdue()
	if isDue && l.inFlight < l.maxInFlight {
		w.closeObject(l)
	}
}

// closeObject closes the open object, and uploads and commits it in the background.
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
	place := w.uploader.window.enter(o.bytes, l.path == pathExpress)
	place.notResent = slices.ContainsFunc(o.batches, func(b *Batch) bool { return b.Unacknowledged })
	go func() {
		outcome := w.storeObject(o, place, previousDone)
		w.update(func() {
			l.inFlight--
			w.conclude(outcome)
			o.shed()
			close(done)
			w.closeIfOverdue(l)
		})
	}()
}

// storeObject uploads and commits an object. It returns only after the previous one of its lane has its results, even if it has failed.
func (w *Writer) storeObject(o *buffer, place *upload, previousDone <-chan struct{}) outcome {
	if placed := o.layOut(); w.uploadInTurn(o, placed, place, previousDone) {
		return w.commit(file{buffer: o}, placed)
	}
	w.update(o.shed) // the previous one may wait for the store for minutes
	<-previousDone
	return outcome{file: file{buffer: o}, err: errNotUploaded}
}

// uploadInTurn uploads an object, and reports whether it is to be committed now. The upload is retried until the last deadline of its
// batches.
func (w *Writer) uploadInTurn(o *buffer, placed []placedBatch, place *upload, previousDone <-chan struct{}) bool {
	ctx, cancel := context.WithDeadline(o.ctx, o.deadline())
	defer cancel()
	body := o.content(placed)
	defer body.Release()
	if o.path == pathObject {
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
	w.config.Uploaded(o.key, body)
	return true
}

// awaitOtherPaths returns once no batch of an object has a predecessor on another path. None can get one afterwards.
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
