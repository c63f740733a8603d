package segmentlog

import (
	"errors"
	"fmt"

	switchover "github.com/cpnode/cpnode/switch"
)

// Append assigns the next offsets to a classic batch, writes it, and returns its base offset. It is called on the leader.
// The batch is durable after the next Flush or Roll. Append can fail with switchover.ErrSealed, ErrInvalidBatch, ErrStorage
// or ErrClosed, and then adds no records.
func (l *Log) Append(epoch, records int32, payload []byte) (int64, error) {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if l.sealed {
		return 0, fmt.Errorf("%s: %w", l.name, switchover.ErrSealed)
	}
	b := switchover.Batch{
		BaseOffset: l.active().next, Records: records, LeaderEpoch: epoch, Kind: switchover.Classic, Payload: payload,
	}
	if err := l.append([]switchover.Batch{b}); err != nil {
		return 0, err
	}
	return b.BaseOffset, nil
}

// AppendBatches writes batches that already have offsets, because they were fetched from a leader or consolidated from
// diskless storage. It writes all of them or none. The first must begin at the log end offset, and they must be contiguous.
// A sealed log accepts them. The other errors are those of Append.
func (l *Log) AppendBatches(batches []switchover.Batch) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	return l.append(batches)
}

// append writes all batches to one segment, and rolls first if they do not fit into the active one. Readers see the batches
// only after the write has succeeded. The caller holds writeMu.
func (l *Log) append(batches []switchover.Batch) error {
	if err := l.checkWritable(); err != nil {
		return err
	}
	newEpochs, err := l.validateAppend(batches)
	if err != nil {
		return fmt.Errorf("%s: %w", l.name, err)
	}
	var frames []byte
	for _, b := range batches {
		frames = AppendFrame(frames, b)
	}
	if s := l.active(); s.size+int64(len(frames)) > l.config.SegmentBytes {
		if err := l.roll(); err != nil {
			return err
		}
	}
	if err := l.writeFrames(l.active(), frames); err != nil {
		return err
	}
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	l.epochs = newEpochs
	for _, b := range batches {
		l.active().add(b)
	}
	return nil
}

// validateAppend checks that the batches are valid and continue the log without a gap. It returns the epoch cache as it will
// be after the append, and changes nothing.
func (l *Log) validateAppend(batches []switchover.Batch) (epochs, error) {
	next := l.active().next
	newEpochs := l.epochs
	for _, b := range batches {
		err := checkBatch(b)
		if err == nil && b.BaseOffset != next {
			err = invalidBatchError("base offset %d, expected %d", b.BaseOffset, next)
		}
		if err == nil {
			newEpochs, err = newEpochs.withBatch(b.LeaderEpoch, b.BaseOffset)
		}
		if err != nil {
			return nil, err
		}
		next = b.NextOffset()
	}
	return newEpochs, nil
}

// writeFrames writes encoded batches at the end of a segment.
func (l *Log) writeFrames(s *segment, frames []byte) error {
	name := l.path(segmentName(s.base))
	_, err := s.file.WriteAt(frames, s.size)
	if err == nil {
		return nil
	}
	err = storageError("append to", name, err)
	// Remove a partial write. Otherwise a later, shorter append would leave its tail in the file, and recovery might read
	// that as batches.
	if truncateErr := s.file.Truncate(s.size); truncateErr != nil {
		return l.markFailed(errors.Join(err, storageError("cut", name, truncateErr)))
	}
	return err
}

// Flush makes all appended records durable, together with the current offsets and epochs. It can fail with ErrStorage or
// ErrClosed.
func (l *Log) Flush() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return err
	}
	return l.flush()
}

// flush implements Flush. The caller holds writeMu.
func (l *Log) flush() error {
	if s := l.active(); l.flushed < s.next {
		if err := s.file.Sync(); err != nil {
			// After a failed sync, the content of the disk is unknown, and a second sync could succeed without writing the
			// lost pages. The log therefore accepts no more changes.
			return l.markFailed(storageError("sync", l.path(segmentName(s.base)), err))
		}
		l.flushed = s.next
	}
	return l.saveCheckpoint()
}

// Roll flushes the log and starts a new active segment at its end. It keeps an active segment that is empty. It can fail
// with ErrStorage or ErrClosed.
func (l *Log) Roll() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return err
	}
	return l.roll()
}

// roll implements Roll. The caller holds writeMu.
func (l *Log) roll() error {
	end := l.active().next
	// The records and the epoch cache must be durable before the new segment exists, because Open recovers only the active
	// segment.
	if err := l.flush(); err != nil || l.active().size == 0 {
		return err
	}
	s, err := l.createSegment(end)
	if err != nil {
		return l.markFailed(err)
	}
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	l.segments = append(l.segments, s)
	return nil
}
