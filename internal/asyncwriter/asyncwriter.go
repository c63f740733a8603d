// Package asyncwriter lets a program speak to a reader that may stand still, or be gone.
package asyncwriter

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// room is how much is kept for a reader that stands still.
	room = 1 << 20
	// grace is how long a line waits for its reader, so that it is out before the program does what it
	// announces, or crashes. Once one has waited in vain, none does until the reader has caught up.
	grace = 10 * time.Millisecond
)

// Writer hands lines on to one reader, whole ones with each Write, which never fails. What the reader
// does not take is kept, up to a bound; beyond it lines are dropped and counted.
type Writer struct {
	to    io.Writer
	note  func(to io.Writer, lost int) error
	ended func(error)

	dropped atomic.Int64

	mu      sync.Mutex
	waiting []byte
	behind  int           // lines dropped after what waits
	slow    bool          // a line has waited in vain
	written chan struct{} // closed when nothing waits any more; nil while that is so

	// For pass alone.
	lost int  // lines that the reader was not told about
	torn bool // it has a part of a line
}

// New makes a writer to a reader. note tells the reader where lines are missing and how many, and ended is called
// whenever a line could not be written; both may be nil.
func New(to io.Writer, note func(to io.Writer, lost int) error, ended func(error)) *Writer {
	return &Writer{to: to, note: note, ended: ended}
}

// Dropped is how many lines the reader did not get.
func (w *Writer) Dropped() int64 { return w.dropped.Load() }

// Write takes whole lines.
func (w *Writer) Write(p []byte) (int, error) {
	if written := w.take(p); written != nil {
		await(written, grace, w.fallBehind)
	}
	return len(p), nil
}

// Flush waits until all that was written is out, but no longer than patience.
func (w *Writer) Flush(patience time.Duration) {
	w.mu.Lock()
	written := w.written
	w.mu.Unlock()
	if written != nil {
		await(written, patience, func() {})
	}
}

func await(written <-chan struct{}, patience time.Duration, inVain func()) {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-written:
	case <-timer.C:
		inVain()
	}
}

// take keeps a line for the reader. What it returns is closed once that has it; nil: it is not to be waited for.
func (w *Writer) take(p []byte) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.behind > 0 || len(w.waiting)+len(p) > room { // what is missing is missing in one place
		w.behind += lines(p)
		w.dropped.Add(int64(lines(p)))
		return nil
	}
	w.waiting = append(w.waiting, p...)
	if w.written == nil {
		w.written = make(chan struct{})
		go w.pass()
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

// pass hands on what waits, until nothing does.
func (w *Writer) pass() {
	for {
		text, behind := w.next()
		if text == nil {
			return
		}
		if w.confess() {
			w.say(text)
		} else {
			w.miss(text)
		}
		if behind > 0 {
			w.lost += behind
			w.confess()
		}
	}
}

// next is what waits, and how many lines are missing behind it; nil when nothing waits.
func (w *Writer) next() (text []byte, behind int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.waiting) == 0 {
		close(w.written)
		w.written, w.slow = nil, false
		return nil, 0
	}
	text, behind = w.waiting, w.behind
	w.waiting, w.behind = nil, 0
	return text, behind
}

func (w *Writer) say(text []byte) {
	n, err := w.to.Write(text)
	if err == nil {
		return
	}
	w.torn = n > 0 && text[n-1] != '\n'
	w.miss(text[n:])
	if w.ended != nil {
		w.ended(err)
	}
}

func (w *Writer) miss(text []byte) {
	w.lost += lines(text)
	w.dropped.Add(int64(lines(text)))
}

// confess tells the reader what it does not have. It is false while that cannot be told either.
func (w *Writer) confess() bool {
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
