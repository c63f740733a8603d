package write

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/ops"
)

// reservedCommitBytes is the largest commit that may use the part of inline.max.bytes that the control plane keeps in reserve.
const reservedCommitBytes = 8 << 10

// inlineQueue is a FIFO queue of buffers that are committed inline, one at a time. The zero value accepts no batch.
type inlineQueue struct {
	path          path
	maxBytes      int // size limit of a buffer, which a single batch may exceed
	entryCapacity int // bytes available in a Raft log entry for records and batch metadata
	maxBuffers    int
	interval      time.Duration // minimum time between the starts of two commits

	compressor compression.Compressor // used only by sendInline, like spareBody
	spareBody  []byte                 // the last commit's body, reusable if the Raft log got a compressed copy
	arrived    chan struct{}          // signalled when a batch enters the queue

	// Writer.mu guards the fields below.
	buffers []*buffer // not sent yet
	next    time.Time // the earliest time of the next commit
	refill  refill
	// For rejectionPause after rejectedAt, the queue accepts nothing. For rejectionPause after limitedAt, the queue accepts only batches of
	// up to reservedCommitBytes. A zero time means never.
	rejectedAt, limitedAt time.Time
	running               bool // sendInline is running
}

// isLimited reports whether a recent rejection restricts the queue to commits of up to reservedCommitBytes.
func (q *inlineQueue) isLimited() bool {
	return !q.limitedAt.IsZero() && time.Since(q.limitedAt) < rejectionPause
}

// accepts reports whether the queue accepts a batch, given the control plane's recent rejections.
func (q *inlineQueue) accepts(b *Batch, now time.Time) bool {
	if now.Sub(q.rejectedAt) < rejectionPause {
		return false
	}
	return !q.isLimited() || len(b.Records) <= reservedCommitBytes
}

// fitsEntry reports whether records of the given size, plus the metadata of weight batches, fit into one Raft log entry.
func (q *inlineQueue) fitsEntry(bytes, weight int) bool {
	return bytes+weight*entryBatchBytes <= q.entryCapacity
}

// hasQueueCapacity reports whether the queue has capacity for a batch. The caller holds w.mu, as for inlineBufferFor and fitsLastBuffer.
func (w *Writer) hasQueueCapacity(q *inlineQueue, b *Batch) bool {
	room := q.maxBuffers
	if q.isLimited() { // buffers are smaller now, so the same bytes need more buffers
		room *= max(q.maxBytes/reservedCommitBytes, 1)
	}
	return len(q.buffers) < room || w.fitsLastBuffer(q, b)
}

// inlineBufferFor returns the buffer that takes b: the queue's last buffer, or a new buffer if b does not fit. If necessary,
// inlineBufferFor starts sendInline for the queue.
func (w *Writer) inlineBufferFor(q *inlineQueue, b *Batch) *buffer {
	if !w.fitsLastBuffer(q, b) {
		q.buffers = append(q.buffers, w.newBuffer(q.path))
	}
	wake.One(q.arrived)
	if !q.running {
		q.running = true
		go w.sendInline(q)
	}
	return q.buffers[len(q.buffers)-1]
}

// fitsLastBuffer reports whether b can join the queue's newest buffer without exceeding the limits of a buffer or a Raft log entry. After a
// recent rejection (isLimited), a buffer must be small enough for the inline capacity that the control plane keeps in reserve.
func (w *Writer) fitsLastBuffer(q *inlineQueue, b *Batch) bool {
	if len(q.buffers) == 0 {
		return false
	}
	maxBytes := q.maxBytes
	if q.isLimited() {
		maxBytes = min(maxBytes, reservedCommitBytes)
	}
	buf := q.buffers[len(q.buffers)-1]
	return w.hasCapacity(buf, b, maxBytes) && q.fitsEntry(buf.bytes+len(b.Records), buf.weight+b.weight())
}

// sendInline commits buffers until the queue is empty.
func (w *Writer) sendInline(q *inlineQueue) {
	for buf := w.nextInlineBuffer(q); buf != nil; buf = w.nextInlineBuffer(q) {
		began := time.Now()
		placed := buf.layOut()
		outcome := w.commit(w.inlineFile(q, buf, placed), placed)
		took := time.Since(began)
		if q.path == pathSmall && w.config.SmallCommitted != nil {
			w.config.SmallCommitted(took)
		}
		w.update(func() {
			// The next commit waits briefly for the senders that these results unblock: see inline_wait.go.
			q.refill.expect(buf, took)
			if isInlineRejection(outcome.err) {
				w.rerouteRejected(q, buf, outcome.err)
			} else {
				w.deliverResults(outcome)
			}
			buf.dropRemoved()
			q.next = began.Add(q.interval)
		})
	}
}

// nextInlineBuffer waits until the next commit is due, and then closes and returns the queue's first buffer. The result is nil if the queue
// is empty, and sendInline must then exit.
func (w *Writer) nextInlineBuffer(q *inlineQueue) *buffer {
	w.mu.Lock()
	defer w.mu.Unlock()
	if wait := time.Until(q.next); wait > 0 && len(q.buffers) > 0 {
		w.mu.Unlock()
		time.Sleep(wait)
		w.mu.Lock()
	}
	w.awaitMore(q)
	if len(q.buffers) == 0 {
		q.running = false
		return nil
	}
	buf := q.buffers[0]
	q.buffers = slices.Delete(q.buffers, 0, 1)
	buf.isClosed = true
	return buf
}

// rerouteRejected pauses or limits a queue after an inline rejection. The batches of the rejected buffer and of all buffers behind it then
// choose their paths again. The caller holds w.mu.
//
// The control plane mainly rejects inline bytes when too many are already stored, which happens while the object store is unavailable. The
// control plane then still accepts commits of up to reservedCommitBytes, so batches that fit such a commit return to the small queue.
func (w *Writer) rerouteRejected(q *inlineQueue, rejected *buffer, rejection error) {
	w.metrics.inlineRefused.Inc()
	w.inline.rejectionLog.Say("", func() {
		w.logger.Warn("kafka: inline writes are unavailable; small writes are using the object store", "reason", rejection)
	})
	// A rejection for lack of capacity shows that the reserve is exhausted only if the commit was small enough to use the reserve.
	reserveMayBeLeft := rejected.bytes > reservedCommitBytes && ops.HasCode(rejection, ops.InlineRefused)
	if reserveMayBeLeft && q.path == pathSmall {
		q.limitedAt = time.Now()
	} else {
		q.rejectedAt = time.Now()
	}
	pending := rejected.remaining()
	for _, buf := range q.buffers {
		pending = append(pending, buf.batches...)
	}
	for _, r := range routesOf(pending) {
		w.reroute(r)
	}
}

// inlineFile concatenates the batches of a buffer, and compresses the result if worthwhile. The nodes store the compressed bytes. The
// uncompressed slice is then kept in spareBody for the next call.
func (w *Writer) inlineFile(q *inlineQueue, buf *buffer, placed []placedBatch) file {
	body := slices.Grow(q.spareBody, buf.bytes)[:buf.bytes]
	q.spareBody = nil // the Raft log retains the slice that it receives
	copyBatches(body, placed)
	f := file{buffer: buf, inlineBytes: body}
	if buf.mostlyCompressed() {
		return f
	}
	if compressed, ok := q.compressor.Compress(body); ok {
		f.inlineBytes = compressed
		f.compression = compression.Name
		q.spareBody = body[:0]
	}
	return f
}

// mostlyCompressed reports whether producers have compressed over three quarters of the bytes. Compressing such a buffer again would gain
// little.
func (buf *buffer) mostlyCompressed() bool {
	compressed := 0
	for _, b := range buf.batches {
		if b.Records.IsCompressed() {
			compressed += len(b.Records)
		}
	}
	return 4*compressed > 3*buf.bytes
}
