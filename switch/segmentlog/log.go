package segmentlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	switchover "github.com/cpnode/cpnode/switch"
)

// Config configures a Log.
type Config struct {
	// SegmentBytes is the size limit of a segment. An append that would exceed it starts a new segment. One append is never
	// split, even if it is larger than the limit.
	SegmentBytes int64
	// BeforeUnlink is an optional hook for tests. DeleteBelow calls it after the new local log start is durable and before
	// any file is removed. It may read the log, but must not change it.
	BeforeUnlink func()
}

// DefaultConfig returns the default configuration for a broker.
func DefaultConfig() Config { return Config{SegmentBytes: 256 << 20} }

// Validate returns an error that names the invalid field, or nil.
func (c Config) Validate() error {
	if c.SegmentBytes < 1 {
		return fmt.Errorf("SegmentBytes: %d, must be positive", c.SegmentBytes)
	}
	return nil
}

// Log is the log of one partition in a directory. The package comment describes its offsets and locks.
type Log struct {
	config Config
	root   *os.Root // opens files in the directory, even after Rename
	dir    *os.File // the directory itself, to sync it

	// writeMu serializes all changes that touch the disk, and guards the fields of this group. It is taken before stateMu.
	writeMu         sync.Mutex
	flushed         int64      // the recovery point: records below it are durable
	savedCheckpoint []byte     // the checkpoint as it is on disk
	pendingDeletes  []*segment // segments that have left the log, but whose files still exist
	failure         error      // set once disk and memory may differ; later changes fail with it
	tornBytes       int64      // bytes of the torn end that Open removed

	// stateMu guards the fields of this group, which readers use. Except for the high watermark and the segments' indexes,
	// they change only with writeMu held too, so the holder of writeMu may read them without stateMu.
	stateMu       sync.RWMutex
	name          string     // the directory's path
	segments      []*segment // in offset order, at least one; the last is active
	logStart      int64
	localStart    int64
	highWatermark int64
	epochs        epochs
	sealed        bool
	closed        bool
	generation    uint64 // incremented whenever records that a read may have located become invalid
}

var _ switchover.LocalLog = (*Log)(nil)

func (l *Log) active() *segment { return l.segments[len(l.segments)-1] }

// LogStartOffset returns the partition's first offset that still exists in any tier.
func (l *Log) LogStartOffset() int64 {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return l.logStart
}

// LocalLogStartOffset returns the first offset in this log.
func (l *Log) LocalLogStartOffset() int64 {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return l.localStart
}

// EndOffset returns the offset of the next record to be appended.
func (l *Log) EndOffset() int64 {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return l.active().next
}

// HighWatermark returns the offset below which consumers may read. It is saved with the checkpoint, for example by Flush,
// Roll and Close, so it may be lower after a crash.
func (l *Log) HighWatermark() int64 {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return l.highWatermark
}

// SetHighWatermark raises the high watermark to offset, at most to the log end offset. It ignores a lower offset. It can
// fail only with ErrClosed.
func (l *Log) SetHighWatermark(offset int64) error {
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	l.highWatermark = max(l.highWatermark, min(offset, l.active().next))
	return l.closedError()
}

// Epochs returns a copy of the leader epoch cache in offset order, from the log start on.
func (l *Log) Epochs() []switchover.EpochStart {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return slices.Clone(l.epochs)
}

// EndOfEpoch returns this log's largest epoch that is not above the given one, and the offset that follows that epoch's last
// record. A follower whose last epoch is the given one truncates to that offset.
//
// It returns -1, -1 if the log has no epoch or ends with a lower one. If the log begins with a higher epoch, it returns the
// given epoch and the first known offset.
func (l *Log) EndOfEpoch(epoch int32) (int32, int64) {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return l.epochs.endOf(epoch, l.active().next)
}

// Segments returns the segments in offset order. The last one is active.
func (l *Log) Segments() []switchover.Segment {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	all := make([]switchover.Segment, len(l.segments))
	for i, s := range l.segments {
		all[i] = switchover.Segment{Base: s.base, End: s.next, Bytes: s.size}
	}
	return all
}

// Seal makes Append fail with switchover.ErrSealed. When it returns, no Append is in progress. The seal is not stored on
// disk, because the gate restores it from the partition's registration at each start. Seal can fail only with ErrClosed.
func (l *Log) Seal() error { return l.setSealed(true) }

// Unseal makes Append work again. It can fail only with ErrClosed.
func (l *Log) Unseal() error { return l.setSealed(false) }

// setSealed takes writeMu as well as stateMu, in order to wait for an append that has already passed its check of sealed.
func (l *Log) setSealed(sealed bool) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	l.sealed = sealed
	return l.closedError()
}

// CutBytes returns the size of the torn write that Open removed from the end of the log, or 0.
func (l *Log) CutBytes() int64 { return l.tornBytes }

// Dir returns the path of the log's directory.
func (l *Log) Dir() string {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return l.name
}

// path returns the full path of a file, for error messages. It takes stateMu, so the caller must not hold that.
func (l *Log) path(name string) string { return filepath.Join(l.Dir(), name) }

// closedError returns ErrClosed if the log is closed. The caller holds stateMu.
func (l *Log) closedError() error {
	if l.closed {
		return fmt.Errorf("%s: %w", l.name, ErrClosed)
	}
	return nil
}

// checkWritable returns an error if the log is closed or has failed. The caller holds writeMu.
func (l *Log) checkWritable() error {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return errors.Join(l.closedError(), l.failure)
}

// markFailed records and returns an error after which disk and memory may differ. The log rejects changes until it is opened
// again. The caller holds writeMu.
func (l *Log) markFailed(err error) error {
	l.failure = err
	return err
}

// Close flushes the log and closes its files. A read in progress returns its records or ErrClosed. Close is idempotent.
func (l *Log) Close() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	err := l.checkWritable()
	if err == nil {
		err = l.flush()
	}
	if errors.Is(err, ErrClosed) {
		return nil
	}
	return errors.Join(err, l.closeFiles())
}

// closeFiles marks the log as closed, and closes all of its files. The caller holds writeMu.
func (l *Log) closeFiles() error {
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	l.closed = true
	l.generation++
	var errs []error
	for _, s := range slices.Concat(l.segments, l.pendingDeletes) {
		errs = append(errs, s.file.Close())
	}
	return errors.Join(append(errs, l.dir.Close(), l.root.Close())...)
}
