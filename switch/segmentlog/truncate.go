package segmentlog

import (
	"errors"
	"slices"

	switchover "github.com/cpnode/cpnode/switch"
)

// Truncate durably removes the records from offset on, and the epochs that begin among them. If offset is inside a batch,
// the whole batch is removed. An offset at or above the end changes nothing. An offset below the local log start empties the
// log, which then continues at offset. Truncate can fail with ErrStorage, ErrCorrupt or ErrClosed.
func (l *Log) Truncate(offset int64) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return err
	}
	if offset = max(offset, 0); offset >= l.active().next {
		return nil
	}
	if offset < l.localStart {
		return l.restartAt(offset, min(l.logStart, offset), l.epochs)
	}
	p, err := l.findTruncationPoint(offset)
	if err != nil {
		return err
	}
	return l.truncate(p)
}

// findTruncationPoint locates the start of the batch that contains offset. In the result, from is the batch's file position,
// and end is its base offset, which becomes the log end offset.
func (l *Log) findTruncationPoint(offset int64) (fileRange, error) {
	l.stateMu.RLock()
	s := l.segmentFor(offset)
	p := l.rangeFrom(s, s.floorPosition(offset))
	l.stateMu.RUnlock()
	from, base, err := p.seek(offset)
	p.from = from
	p.end = base
	return p, err
}

// truncate ends the log at p, a result of findTruncationPoint. The caller holds writeMu.
func (l *Log) truncate(p fileRange) error {
	// The lower recovery point must be durable before any record is removed, or Open would report the missing records as
	// corruption after a crash. The files are then removed newest first, so that a crash leaves no gap.
	l.flushed = min(l.flushed, p.end)
	removed := l.truncateInMemory(p)
	err := l.saveCheckpoint()
	if err == nil {
		err = l.removeFiles(removed)
	}
	if err == nil {
		err = storageError("truncate", p.name, errors.Join(p.seg.file.Truncate(p.from), p.seg.file.Sync(), l.dir.Sync()))
	}
	if err != nil {
		return l.markFailed(err)
	}
	l.flushed = p.end
	return nil
}

// truncateInMemory makes the new log end visible to readers, and returns the later segments, whose files the caller must
// remove.
func (l *Log) truncateInMemory(p fileRange) []*segment {
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	keep := slices.Index(l.segments, p.seg) + 1
	removed := slices.Clone(l.segments[keep:])
	l.segments = l.segments[:keep:keep]
	p.seg.dropFrom(p.end, p.from)
	l.epochs = l.epochs.before(p.end)
	l.logStart = min(l.logStart, p.end)
	l.localStart = min(l.localStart, p.end)
	l.highWatermark = min(l.highWatermark, p.end)
	l.generation++
	return removed
}

// removeFiles deletes the files of segments that are no longer part of the log, newest first.
func (l *Log) removeFiles(segments []*segment) error {
	for _, s := range slices.Backward(segments) {
		if err := l.removeFile(s); err != nil {
			return err
		}
	}
	return nil
}

// RestartAt drops all local records, and makes the log continue at offset. logStart and epochStarts describe the earlier
// records in other tiers. Epochs that begin at or after offset are dropped, because an epoch is added with its first record.
//
// A crash leaves the log unchanged, shortened, or restarted. RestartAt returns ErrInvalidBatch if logStart is negative or
// above offset. It can also fail with ErrStorage or ErrClosed.
func (l *Log) RestartAt(offset, logStart int64, epochStarts []switchover.EpochStart) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return err
	}
	return l.restartAt(offset, logStart, slices.Clone(epochStarts))
}

// restartAt implements RestartAt. The caller holds writeMu.
func (l *Log) restartAt(offset, logStart int64, starts epochs) error {
	if logStart > offset || logStart < 0 {
		return invalidBatchError("log start %d, to restart at %d", logStart, offset)
	}
	// Lower the recovery point first, so that Open accepts a log from which only some segments were removed.
	l.flushed = min(l.flushed, l.localStart)
	err := l.saveCheckpoint()
	if err == nil {
		err = l.replaceAllSegments(offset, logStart, starts)
	}
	if err != nil {
		return l.markFailed(err)
	}
	return nil
}

// replaceAllSegments replaces all segments with an empty one at offset. Until its file exists, readers see a placeholder
// segment that has no records. The caller holds writeMu.
func (l *Log) replaceAllSegments(offset, logStart int64, starts epochs) error {
	l.stateMu.Lock()
	removed := slices.Concat(l.pendingDeletes, l.segments)
	l.pendingDeletes = nil
	l.segments = []*segment{{base: offset, next: offset, indexed: true}}
	l.logStart = logStart
	l.localStart = offset
	l.highWatermark = offset
	l.epochs = starts.within(logStart, offset)
	l.generation++
	l.stateMu.Unlock()
	if err := l.removeFiles(removed); err != nil {
		return err
	}
	if err := l.dir.Sync(); err != nil {
		return storageError("sync", l.path("."), err)
	}
	// The checkpoint may name the new start only now that the old files are durably gone. Otherwise Open could combine it
	// with old segments.
	l.flushed = offset
	if err := l.saveCheckpoint(); err != nil {
		return err
	}
	s, err := l.createSegment(offset)
	if err != nil {
		return err
	}
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	l.segments = []*segment{s}
	return nil
}
