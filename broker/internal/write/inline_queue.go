package write

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/compression"
	"github.com/cpnode/cpnode/ops"
)

// inlineQueueCount counts the small queue and the bulk queue.
const inlineQueueCount = 2

// inlineQueue is a FIFO queue of buffers that are committed inline, one at a time. The zero value accepts no batch.
type inlineQueue struct {
	number     int
	maxBytes   int // of a buffer, unless it has one batch only
	entryRoom  int // bytes that a log entry has for records and their batches
	maxBuffers int
	interval   time.Duration // between two commits, unless a full buffer waits

	next       time.Time // earliest time of the next commit; used only by sendInline
	compressor compression.Compressor

	// These need the writer's mu.
	buffers    []*object     // not sent yet
	last       chan struct{} // the done channel of the newest buffer
	rejectedAt time.Time
	running    bool // sendInline is running
}

func (q *inlineQueue) fitsEntry(bytes, weight int) bool {
	return bytes+weight*entryBatchBytes <= q.entryRoom
}

// addInline adds a batch to a queue, and reports whether there was room. It needs mu.
func (w *Writer) addInline(q *inlineQueue, b *Batch) bool {
	if n := len(q.buffers); n == 0 || !w.fitsBuffer(q, q.buffers[n-1], b) {
		if n == q.maxBuffers {
			return false
		}
		q.last = make(chan struct{})
		q.buffers = append(q.buffers, &object{key: w.nextKey(), inline: true, done: q.last})
	}
	q.buffers[len(q.buffers)-1].add(b)
	if !q.running {
		q.running = true
		go w.sendInline(q)
	}
	return true
}

func (w *Writer) fitsBuffer(q *inlineQueue, o *object, b *Batch) bool {
	return w.hasRoom(o, b, q.maxBytes) && q.fitsEntry(o.bytes+len(b.Records), o.weight+b.weight())
}

// sendInline commits buffers until the queue is empty.
func (w *Writer) sendInline(q *inlineQueue) {
	for more := true; more; {
		time.Sleep(time.Until(q.next))
		w.mu.Lock()
		o := q.popBuffer()
		w.mu.Unlock()
		q.next = time.Now().Add(q.interval)
		more = w.completeBuffers(q, w.writeInline(q, o))
	}
}

// completeBuffers completes buffers, and reports whether another one waits.
func (w *Writer) completeBuffers(q *inlineQueue, written []*object) (more bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, o := range written {
		w.complete(o)
	}
	if q == &w.inline.bulk && len(q.buffers) > 1 {
		q.next = time.Time{}
	}
	q.running = len(q.buffers) > 0
	return q.running
}

func (q *inlineQueue) popBuffer() *object {
	o := q.buffers[0]
	q.buffers = slices.Delete(q.buffers, 0, 1)
	return o
}

// writeInline commits a buffer, and returns the buffers whose batches all have their results. A rejected buffer is uploaded as
// an object by the queue's own goroutine, so no later buffer overtakes it.
func (w *Writer) writeInline(q *inlineQueue, o *object) (written []*object) {
	body, placed := o.layOut()
	left, rejection := w.committer.commit(w.inlineFile(q, o, body), placed)
	if rejection == nil {
		return []*object{o}
	}
	w.metrics.inlineRefused.Inc()
	w.inline.rejectionLog.Say("", func() {
		w.logger.Warn("kafka: inline writes are unavailable; small writes are using the object store", "reason", rejection)
	})
	fallback, absorbed := w.fallBackToObject(q, left)
	body, placed = fallback.layOut()
	w.write(fallback, body, placed)
	return append([]*object{o}, absorbed...)
}

// inlineFile compresses a buffer where that pays. The nodes store it compressed.
func (w *Writer) inlineFile(q *inlineQueue, o *object, body []byte) file {
	f := file{key: o.key, size: int64(len(body)), bytes: body}
	if !w.inline.hasLevel(ops.InlineCompressionLevel) || o.mostlyCompressed() {
		return f
	}
	if compressed, ok := q.compressor.Compress(body); ok {
		f.bytes, f.compression = compressed, compression.Name
	}
	return f
}

// mostlyCompressed reports whether producers have compressed over three quarters of the bytes.
func (o *object) mostlyCompressed() bool {
	compressed := 0
	for _, b := range o.batches {
		if b.Records.IsCompressed() {
			compressed += len(b.Records)
		}
	}
	return 4*compressed > 3*o.bytes
}

// fallBackToObject makes an object of rejected batches. It absorbs the buffers queued behind them, which would otherwise each
// wait for an upload of their own.
func (w *Writer) fallBackToObject(q *inlineQueue, refused []placedBatch) (fallback *object, absorbed []*object) {
	w.mu.Lock()
	defer w.mu.Unlock()
	q.rejectedAt = time.Now()
	fallback = &object{key: w.nextKey()} // the old key may be fenced
	for _, b := range refused {
		fallback.add(b.Batch)
	}
	for len(q.buffers) > 0 && fallback.bytes+q.buffers[0].bytes <= objectBytes && fallback.weight+q.buffers[0].weight <= w.maxBatches {
		o := q.popBuffer()
		for _, b := range o.batches {
			fallback.add(b)
		}
		absorbed = append(absorbed, o)
	}
	return fallback, absorbed
}
