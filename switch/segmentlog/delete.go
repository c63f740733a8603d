package segmentlog

import (
	"errors"
	"fmt"
	"io/fs"

	switchover "github.com/cpnode/cpnode/switch"
)

// DeleteBelow deletes every segment with End <= offset except the active one, oldest first, and advances the local log
// start. The log start and the epochs do not change. The high watermark rises to the local log start, because only committed
// records may be deleted, even if this replica has not yet learned of the commit.
//
// It can fail with ErrStorage, after which it may be retried, or with ErrClosed. After a crash, Open finishes the deletion.
func (l *Log) DeleteBelow(offset int64) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return err
	}
	l.detachSegmentsBelow(offset)
	if len(l.pendingDeletes) == 0 {
		return nil // the gate calls this repeatedly, so skip the checkpoint
	}
	// The new local log start must be durable before the first file is removed. Otherwise Open could find no segment for the
	// checkpoint's start offset, and would report corruption.
	if err := l.saveCheckpoint(); err != nil {
		return err
	}
	if l.config.BeforeUnlink != nil {
		l.config.BeforeUnlink()
	}
	return l.removePendingFiles()
}

// detachSegmentsBelow moves the inactive segments that end at or before offset to pendingDeletes, where no read finds them,
// and advances the local log start. The caller holds writeMu.
func (l *Log) detachSegmentsBelow(offset int64) {
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	n := 0
	for n < len(l.segments)-1 && l.segments[n].next <= offset {
		n++
	}
	if n == 0 {
		return
	}
	l.pendingDeletes = append(l.pendingDeletes, l.segments[:n]...)
	l.segments = l.segments[n:]
	l.localStart = max(l.localStart, l.segments[0].base)
	l.highWatermark = max(l.highWatermark, l.localStart)
	l.generation++
}

// removePendingFiles deletes the files of pendingDeletes, oldest first. After an error, the rest stay pending for a retry.
func (l *Log) removePendingFiles() error {
	for len(l.pendingDeletes) > 0 {
		if err := l.removeFile(l.pendingDeletes[0]); err != nil {
			return err
		}
		l.pendingDeletes = l.pendingDeletes[1:]
	}
	return nil
}

// removeFile deletes and closes the file of a segment that is no longer part of the log. A missing file is not an error. A
// concurrent read of the segment notices the new generation, and starts over.
func (l *Log) removeFile(s *segment) error {
	name := segmentName(s.base)
	if err := l.root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return storageError("remove", l.path(name), err)
	}
	_ = s.file.Close() // the file is deleted, so an error does not matter
	return nil
}

// SetLogStart raises the log start to offset, and the local log start too if that is lower. The next DeleteBelow removes the
// files. It ignores a lower offset, and returns switchover.ErrBeyondEnd for one above the high watermark. It can also fail
// with ErrStorage or ErrClosed.
func (l *Log) SetLogStart(offset int64) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return err
	}
	switch {
	case offset > l.HighWatermark():
		return fmt.Errorf("%s: log start %d, above the high watermark: %w", l.Dir(), offset, switchover.ErrBeyondEnd)
	case offset > l.flushed:
		// Sync the records first, or a crash could leave a log that ends below its start.
		if err := l.flush(); err != nil {
			return err
		}
	}
	l.raiseLogStart(offset)
	return l.saveCheckpoint()
}

// raiseLogStart applies a higher log start in memory, and trims the epoch cache to it. The caller holds writeMu.
func (l *Log) raiseLogStart(offset int64) {
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	if offset <= l.logStart {
		return
	}
	l.logStart = offset
	l.localStart = max(l.localStart, offset)
	l.epochs = l.epochs.within(offset, l.active().next)
	l.generation++
}
