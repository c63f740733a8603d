package write

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/compression"
	"github.com/cpnode/cpnode/ops"
)

// laneCount is the small lane and the bulk lane.
const laneCount = 2

// lane is buffers that travel in their commits, one after the other. The zero lane takes no batch.
type lane struct {
	number     int
	maxBytes   int // of a buffer, unless it has one batch only
	room       int // in a log entry
	maxBuffers int
	interval   time.Duration // between two commits, unless a full buffer waits

	next       time.Time // of a commit at the earliest; for the goroutine that sends them
	compressor compression.Compressor

	// These need the writer's mu.
	buffers []*object     // not sent yet
	last    chan struct{} // over of the newest one
	refused time.Time
	running bool // a goroutine sends them
}

func (l *lane) fitsEntry(bytes, weight int) bool { return bytes+weight*entryBatchBytes <= l.room }

// addInline says whether there was room for the batch. It needs mu.
func (w *Writer) addInline(l *lane, b *Batch) bool {
	if n := len(l.buffers); n == 0 || !w.fitsBuffer(l, l.buffers[n-1], b) {
		if n == l.maxBuffers {
			return false
		}
		l.last = make(chan struct{})
		l.buffers = append(l.buffers, &object{key: w.nextKey(), inline: true, done: l.last})
	}
	l.buffers[len(l.buffers)-1].add(b)
	if !l.running {
		l.running = true
		go w.sendInline(l)
	}
	return true
}

func (w *Writer) fitsBuffer(l *lane, o *object, b *Batch) bool {
	return w.hasRoom(o, b, l.maxBytes) && l.fitsEntry(o.bytes+len(b.Records), o.weight+b.weight())
}

// sendInline commits buffers until none waits.
func (w *Writer) sendInline(l *lane) {
	for more := true; more; {
		time.Sleep(time.Until(l.next))
		w.mu.Lock()
		o := l.shift()
		w.mu.Unlock()
		l.next = time.Now().Add(l.interval)
		more = w.finish(l, w.writeInline(l, o))
	}
}

// finish completes buffers, and reports whether another one waits.
func (w *Writer) finish(l *lane, written []*object) (more bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, o := range written {
		w.complete(o)
	}
	if l == &w.inline.bulk && len(l.buffers) > 1 {
		l.next = time.Time{}
	}
	l.running = len(l.buffers) > 0
	return l.running
}

func (l *lane) shift() *object {
	o := l.buffers[0]
	l.buffers = slices.Delete(l.buffers, 0, 1)
	return o
}

// writeInline answers every batch of a buffer, and returns the buffers that are done. One that is refused becomes an
// object without leaving the lane, so nothing overtakes it.
func (w *Writer) writeInline(l *lane, o *object) (written []*object) {
	body, placed := o.layOut()
	left, refusal := w.committer.commit(w.inlineFile(l, o, body), placed)
	if refusal == nil {
		return []*object{o}
	}
	w.metrics.inlineRefused.Inc()
	w.inline.refusals.Say("", func() {
		w.logger.Warn("kafka: inline writes are unavailable; small writes are using the object store", "reason", refusal)
	})
	instead, along := w.replace(l, left)
	body, placed = instead.layOut()
	w.write(instead, body, placed)
	return append([]*object{o}, along...)
}

// inlineFile compresses the content of a buffer where that pays. It stays so up to the state of each node.
func (w *Writer) inlineFile(l *lane, o *object, body []byte) file {
	f := file{key: o.key, size: int64(len(body)), bytes: body}
	if !w.inline.hasLevel(ops.InlineCompressionLevel) || o.mostlyCompressed() {
		return f
	}
	if compressed, ok := l.compressor.Compress(body); ok {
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

// replace makes an object of refused batches. It takes along the buffers behind them, which would wait for a put each.
func (w *Writer) replace(l *lane, refused []placedBatch) (instead *object, along []*object) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l.refused = time.Now()
	instead = &object{key: w.nextKey()} // the old key may be fenced
	for _, b := range refused {
		instead.add(b.Batch)
	}
	for len(l.buffers) > 0 && instead.bytes+l.buffers[0].bytes <= objectBytes && instead.weight+l.buffers[0].weight <= w.maxBatches {
		o := l.shift()
		for _, b := range o.batches {
			instead.add(b)
		}
		along = append(along, o)
	}
	return instead, along
}
