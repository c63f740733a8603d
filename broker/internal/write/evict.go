package write

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A connection's responses are sent in order. In an outage of the object store, one batch that needs an object would
// therefore hold up the responses to its client's small writes, which are stored already, until it times out. Such a batch is
// evicted from its object, and fails early with a retriable error. A batch that holds nothing up keeps waiting for the store,
// unless the broker is leaving: its producer is then better off at another one.

const (
	// evictAfter is how long uploads must have failed, and the batch must have waited.
	evictAfter    = 2 * time.Second
	evictInterval = time.Second
)

// watchForEviction looks at an object at intervals, until it is next to be committed. It needs mu.
func (w *Writer) watchForEviction(o *object) {
	o.evicting = time.AfterFunc(evictAfter, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if o.settled {
			return
		}
		o.evicting.Reset(evictInterval)
		w.rescueBeforeExit(o)
		if w.uploader.window.failingFor() >= evictAfter {
			w.evict(o)
		} else if !o.inline && w.hasExpressLane() {
			w.rescueLight(o)
		}
		w.dropIfEvicted(o)
	})
}

func (b *Batch) holdsUpInline() bool { return !b.Unacknowledged && b.sender.lastInline >= b.request }

// markEvicted needs mu. The batch's object may be laid out after the batch has its result, so its frame is never reused.
func (b *Batch) markEvicted() {
	b.evicted = true
	b.Frame.Hold()
}

// evict needs mu.
func (w *Writer) evict(o *object) {
	now := time.Now()
	code := kerr.NotEnoughReplicas
	if w.leaving {
		code = kerr.NotLeaderForPartition
	}
	for _, b := range o.batches {
		failsEarly := b.holdsUpInline() || (w.leaving && !b.Unacknowledged)
		if b.evicted || !failsEarly || now.Sub(b.added) < evictAfter {
			continue
		}
		b.markEvicted()
		if b.Records.ProducerID() >= 0 {
			w.gaps[producer(b)] = w.lastSerial
		}
		w.metrics.notCommitted.Inc()
		b.Done(errorResult(code))
		w.completeBatch(o, b, now)
	}
	w.announceResults()
}

// dropIfEvicted spares the store the batches that have left an object, as far as that is possible.
func (w *Writer) dropIfEvicted(o *object) {
	switch {
	case o == w.open:
		w.dropEvictedFromOpen()
	case !slices.ContainsFunc(o.batches, func(b *Batch) bool { return !b.evicted }):
		o.cancelUpload()
	}
}

// dropEvictedFromOpen keeps the retries of evicted batches from filling the open object.
func (w *Writer) dropEvictedFromOpen() {
	o := w.open
	batches := o.batches
	o.batches = nil
	o.bytes = 0
	o.weight = 0
	for _, b := range batches {
		if !b.evicted {
			o.add(b)
		}
	}
	if len(o.batches) == 0 {
		o.settled = true
		w.open = nil
	}
}

// endEvictions ends the evictions from an object that is next to be committed, and returns the batches that are left in it.
func (w *Writer) endEvictions(o *object, placed []placedBatch) []placedBatch {
	w.mu.Lock()
	defer w.mu.Unlock()
	o.settled = true
	o.evicting.Stop()
	return slices.DeleteFunc(placed, func(b placedBatch) bool { return b.evicted })
}
