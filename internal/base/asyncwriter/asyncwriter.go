// Package asyncwriter writes log lines without blocking on a reader that is stalled or gone.
package asyncwriter

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// bufferSize is how many bytes are buffered for a stalled reader.
	bufferSize = 1 << 20
	// grace is how long Write waits for the reader, so that a line is out before the program acts on it or
	// crashes. After one timeout, Write does not wait until the reader has caught up.
	grace = 10 * time.Millisecond
)

// Writer forwards whole lines to one reader. Write never fails: lines are buffered up to a limit, and beyond it
// dropped and counted.
type Writer struct {
	to    io.Writer
	size  int // of the buffer
	note  func(to io.Writer, lost int) error
	ended func(error)

	dropped atomic.Int64

	mu      sync.Mutex
	pending []byte
	behind  int           // lines dropped after the buffered ones
	taken   int           // lines that the drain goroutine is writing, or reporting as dropped
	slow    bool          // a Write has timed out
	written chan struct{} // closed when the buffer is drained; nil while it is empty

	// Only the drain goroutine uses these.
	lost int  // dropped lines that were not reported yet
	torn bool // the reader has received a partial line
}

// New returns a Writer. note formats the notice about dropped lines, and ended is called whenever a write fails;
// both may be nil.
func New(to io.Writer, note func(to io.Writer, lost int) error, ended func(error)) *Writer {
	return NewSized(to, bufferSize, note, ended)
}

// NewSized is New with a buffer of so many bytes.
func NewSized(to io.Writer, size int, note func(to io.Writer, lost int) error, ended func(error)) *Writer {
	return &Writer{to: to, size: size, note: note, ended: ended}
}

// Buffered is how many bytes wait for the reader, beside those that it is being given.
func (w *Writer) Buffered() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.pending)
}

// Dropped is the number of dropped lines.
func (w *Writer) Dropped() int64 { return w.dropped.Load() }

// Write accepts whole lines.
func (w *Writer) Write(p []byte) (int, error) {
	if written := w.enqueue(p); written != nil {
		await(written, grace, w.fallBehind)
	}
	return len(p), nil
}

// Unwritten is the number of lines that would be missing without a notice if the program ended now.
func (w *Writer) Unwritten() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.written == nil { // without a drain goroutine, nothing else uses lost
		return w.lost
	}
	return w.taken + lines(w.pending) + w.behind
}

// Report tries again to write the notice about dropped lines, which otherwise waits for the next line.
func (w *Writer) Report() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.written != nil || w.lost == 0 { // without a drain goroutine, nothing else uses lost
		return
	}
	w.written = make(chan struct{})
	w.taken = w.lost
	go func() {
		w.reportDrops()
		w.drain()
	}()
}

// Flush waits until the buffer is drained, or for timeout.
func (w *Writer) Flush(timeout time.Duration) {
	w.mu.Lock()
	written := w.written
	w.mu.Unlock()
	if written != nil {
		await(written, timeout, func() {})
	}
}

func await(written <-chan struct{}, timeout time.Duration, inVain func()) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-written:
	case <-timer.C:
		inVain()
	}
}

// enqueue buffers a line. It returns a channel that is closed once the line is written, or nil if the caller
// should not wait.
func (w *Writer) enqueue(p []byte) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.behind > 0 || len(w.pending)+len(p) > w.size { // keep the dropped lines contiguous
		w.behind += lines(p)
		w.dropped.Add(int64(lines(p)))
		return nil
	}
	w.pending = append(w.pending, p...)
	if w.written == nil {
		w.written = make(chan struct{})
		go w.drain()
	}
	if w.slow {
		return nil
	}
	return w.written
}

func (w *Writer) fallBehind() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slow = w.written != nil
}

// drain writes the buffer until it is empty.
func (w *Writer) drain() {
	for {
		text, behind := w.next()
		if text == nil {
			return
		}
		if w.reportDrops() {
			w.write(text)
		} else {
			w.countDropped(text)
		}
		if behind > 0 {
			w.lost += behind
			w.reportDrops()
		}
	}
}

// next takes the buffered bytes, nil if there are none, and the number of lines dropped after them.
func (w *Writer) next() (text []byte, behind int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) == 0 {
		close(w.written)
		w.written, w.slow = nil, false
		return nil, 0
	}
	text, behind = w.pending, w.behind
	w.pending, w.behind = nil, 0
	w.taken = w.lost + lines(text) + behind
	return text, behind
}

func (w *Writer) write(text []byte) {
	n, err := w.to.Write(text)
	if err == nil {
		return
	}
	w.torn = n > 0 && text[n-1] != '\n'
	w.countDropped(text[n:])
	if w.ended != nil {
		w.ended(err)
	}
}

func (w *Writer) countDropped(text []byte) {
	w.lost += lines(text)
	w.dropped.Add(int64(lines(text)))
}

// reportDrops writes the notice about dropped lines. It returns false if that write fails too.
func (w *Writer) reportDrops() bool {
	if w.torn {
		if _, err := w.to.Write([]byte("\n")); err != nil {
			return false
		}
		w.torn = false
	}
	if w.lost > 0 && w.note != nil && w.note(w.to, w.lost) != nil {
		return false
	}
	w.lost = 0
	return true
}

func lines(text []byte) int { return bytes.Count(text, []byte("\n")) }
