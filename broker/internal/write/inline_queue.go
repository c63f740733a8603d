package write

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/compression"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
)

// reservedCommitBytes is the largest commit for which the control plane keeps a part of inline.max.bytes.
const reservedCommitBytes = 8 << 10

// inlineQueue is a FIFO queue of buffers that are committed inline, one at a time. The zero value accepts no batch.
type inlineQueue struct {
	path       path
	maxBytes   int // of a buffer, unless it has one batch only
	entryRoom  int // bytes that a log entry has for records and their batches
	maxBuffers int
	interval   time.Duration // the least between the beginnings of two commits

	compressor compression.Compressor // used only by sendInline, as spareBody is
	spareBody  []byte                 // of the last commit, if the Raft log got a compressed copy of it
	arrived    chan struct{}          // signalled when a batch enters the queue

	// These need the writer's mu.
	buffers []*buffer // not sent yet
	next    time.Time // the earliest time of the next commit
	refill  refill
	// For rejectionPause after rejectedAt the queue accepts nothing, and after limitedAt only what fits reservedCommitBytes.
	rejectedAt, limitedAt time.Time
	running               bool // sendInline is running
}

func (q *inlineQueue) isLimited() bool {
	return !q.limitedAt.IsZero() && time.Since(q.limitedAt) < rejectionPause
}

// accepts reports whether no recent rejection keeps a batch out of the queue.
func (q *inlineQueue) accepts(b *Batch, now time.Time) bool {
	if now.Sub(q.rejectedAt) < rejectionPause {
		return false
	}
	return !q.isLimited() || len(b.Records) <= reservedCommitBytes
}

func (q *inlineQueue) fitsEntry(bytes, weight int) bool {
	return bytes+weight*entryBatchBytes <= q.entryRoom
}

// hasQueueRoom needs mu, as inlineBufferFor and fitsLastBuffer do.
func (w *Writer) hasQueueRoom(q *inlineQueue, b *Batch) bool {
	room := q.maxBuffers
	if q.isLimited() { // the same bytes take more buffers
		room *= max(q.maxBytes/reservedCommitBytes, 1)
	}
	return len(q.buffers) < room || w.fitsLastBuffer(q, b)
}

// inlineBufferFor returns the last buffer of a queue, which is a new one unless there is room for a batch.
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

func (w *Writer) fitsLastBuffer(q *inlineQueue, b *Batch) bool {
	if len(q.buffers) == 0 {
		return false
	}
	maxBytes := q.maxBytes
	if q.isLimited() {
		maxBytes = min(maxBytes, reservedCommitBytes)
	}
	buf := q.buffers[len(q.buffers)-1]
	return w.hasRoom(buf, b, maxBytes) && q.fitsEntry(buf.bytes+len(b.Records), buf.weight+b.weight())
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
			q.refill.expect(buf, took)
			if isInlineRejection(outcome.err) {
				w.rerouteRejected(q, buf, outcome.err)
			} else {
				w.conclude(outcome)
			}
			buf.shed()
			q.next = began.Add(q.interval)
		})
	}
}

// nextInlineBuffer closes and returns the first buffer of a queue when its commit is due. It returns nil if the queue is empty, and
// sendInline must then end.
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

// rerouteRejected finds another path for the batches of a rejected buffer, and for all that are queued behind it. It needs mu.
//
// The control plane rejects inline bytes above all when it holds too many, which happens while the object store is unavailable. It then
// still takes commits of up to reservedCommitBytes, so the batches that fit such a commit return to the small queue.
func (w *Writer) rerouteRejected(q *inlineQueue, rejected *buffer, rejection error) {
	w.metrics.inlineRefused.Inc()
	w.inline.rejectionLog.Say("", func() {
		w.logger.Warn("kafka: inline writes are unavailable; small writes are using the object store", "reason", rejection)
	})
	// A rejection for lack of room says nothing of the reserve, unless the commit would have fitted into that.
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

// inlineFile joins the batches of a buffer, and compresses them where that pays. The nodes store them compressed.
func (w *Writer) inlineFile(q *inlineQueue, buf *buffer, placed []placedBatch) file {
	body := slices.Grow(q.spareBody, buf.bytes)[:buf.bytes]
	q.spareBody = nil // the Raft log keeps what it is given
	copyBatches(body, placed)
	f := file{buffer: buf, inlineBytes: body}
	if !w.inline.hasLevel(ops.InlineCompressionLevel) || buf.mostlyCompressed() {
		return f
	}
	if compressed, ok := q.compressor.Compress(body); ok {
		f.inlineBytes = compressed
		f.compression = compression.Name
		q.spareBody = body[:0]
	}
	return f
}

// mostlyCompressed reports whether producers have compressed over three quarters of the bytes.
func (buf *buffer) mostlyCompressed() bool {
	compressed := 0
	for _, b := range buf.batches {
		if b.Records.IsCompressed() {
			compressed += len(b.Records)
		}
	}
	return 4*compressed > 3*buf.bytes
}
