package engine

import (
	"bytes"
	"errors"
	"io"

	"go.etcd.io/bbolt"

	"golang.org/x/sys/unix"
)

// ErrPagesInUse is returned while a reader, a snapshot or the recovery point may still need a free page.
var ErrPagesInUse = errors.New("free pages of the state file are still in use")

const (
	// One step of erasing looks at no more than eraseScanPages pages, and overwrites no more than eraseWritePages.
	eraseScanPages  = 32 << 10
	eraseWritePages = 4 << 10
	// readerWaits is how many milliseconds a step waits for the readers of earlier states.
	readerWaits = 50
)

// EraseFreePages overwrites free pages with zeros, beginning at a page ID. It does a bounded step, during which nothing is
// flushed, and returns where the next one begins, or 0 at the end of the file. The next sync point makes the zeros durable.
// After ErrPagesInUse the caller takes a sync point and repeats the step.
func (e *Engine) EraseFreePages(from int) (next int, err error) {
	e.committing.Lock()
	defer e.committing.Unlock()
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.db == nil {
		return from, ErrClosed
	}
	e.flushing.Lock()
	defer e.flushing.Unlock()
	if err := e.releasePendingPages(); err != nil {
		return from, err
	}
	// Invariant: a page is overwritten only if bbolt itself could overwrite it in its next transaction. bbolt reports as
	// free also the pending pages, which an open reader, a snapshot or the recovery point can reach, so there must be none.
	// None can arise, and no free page can be allocated, while flushing is held: every write to the file needs it.
	btx, err := e.db.Begin(true)
	if err != nil {
		return from, err
	}
	defer btx.Rollback() //nolint:errcheck // it fails only when it is closed
	return e.zeroFreePages(btx, from)
}

// releasePendingPages succeeds once bbolt has no pending page. It requires committing, mu and flushing.
func (e *Engine) releasePendingPages() error {
	if err := e.failure(); err != nil {
		return err
	}
	pins := e.options.Sync == SyncInterval
	if pins && e.Unrecorded() > 0 { // only the caller knows the Record.Part of those transactions
		return ErrPagesInUse
	}
	// bbolt holds back what a transaction has freed even for readers that began after it. An empty transaction ends that.
	// It also points both meta pages at the same tree.
	if err := e.db.Update(func(*bbolt.Tx) error { return nil }); err != nil {
		return err
	}
	if pins {
		p, err := e.point(nil)
		if err != nil {
			return err
		}
		if err := p.commit(nil); err != nil {
			return err
		}
	}
	for range readerWaits {
		btx, err := e.db.Begin(true) // releases what no reader needs
		if err != nil {
			return err
		}
		if err := btx.Rollback(); err != nil || e.db.Stats().PendingPageN == 0 {
			return err
		}
		// This waits for a millisecond of real time. Simulated time would stand still as soon as another goroutine wants one of the locks.
		_, _ = unix.Poll(nil, 1)
	}
	return ErrPagesInUse
}

// zeroFreePages includes the pages beyond the last allocated one, which a rollback after a crash leaves behind.
func (e *Engine) zeroFreePages(btx *bbolt.Tx, from int) (next int, err error) {
	size := e.db.Info().PageSize
	page, zeros := make([]byte, size), make([]byte, size)
	id := from
	for written := 0; id < from+eraseScanPages && written < eraseWritePages; id++ {
		info, err := btx.Page(id)
		if err != nil {
			return from, err
		}
		if info != nil && info.Type != "free" {
			continue
		}
		offset := int64(id) * int64(size)
		n, err := e.file.ReadAt(page, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return from, err
		}
		if n == 0 {
			return 0, nil
		}
		if bytes.Equal(page[:n], zeros[:n]) {
			continue
		}
		if err := e.disk.writeAt(e.file, zeros[:n], offset); err != nil {
			return from, err
		}
		written++
	}
	return id, nil
}
