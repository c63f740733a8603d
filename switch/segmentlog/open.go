package segmentlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/cpnode/cpnode/internal/base/durable"
)

// Open opens the log in dir, and creates the directory if necessary. A new log begins at offset 0.
//
// Open verifies the newest segment. It truncates a torn write above the recovery point, and returns ErrCorrupt for damage
// below it. Older segments were flushed before their successors were created, and are verified only when they are read. Open
// also removes the files that an interrupted deletion left behind.
func Open(dir string, config Config) (*Log, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	l := &Log{config: config, name: dir}
	err := l.openDirectory()
	if err == nil {
		err = l.load()
	}
	if err != nil {
		return nil, errors.Join(err, l.closeAfterFailedOpen())
	}
	return l, nil
}

// openDirectory creates the log's directory if necessary, and opens l.root and l.dir.
func (l *Log) openDirectory() (err error) {
	if err = durable.Make(durable.Machine, l.name); err != nil {
		return storageError("make", l.name, err)
	}
	if l.root, err = os.OpenRoot(l.name); err == nil {
		l.dir, err = l.root.Open(".")
	}
	return storageError("open", l.name, err)
}

// closeAfterFailedOpen closes the files that Open had opened before it failed.
func (l *Log) closeAfterFailedOpen() error {
	var errs []error
	for _, s := range l.segments {
		errs = append(errs, s.file.Close())
	}
	if l.dir != nil {
		errs = append(errs, l.dir.Close())
	}
	if l.root != nil {
		errs = append(errs, l.root.Close())
	}
	return errors.Join(errs...)
}

// load restores the log from its directory. The log is not shared yet, so load does not take writeMu.
func (l *Log) load() error {
	bases, err := l.listSegments()
	if err != nil {
		return err
	}
	c, err := l.readCheckpoint()
	if err != nil {
		return err
	}
	switch {
	case c != nil:
		l.restoreCheckpoint(*c)
	case len(bases) > 0:
		return corruptError(l.path(checkpointName), 0, "missing beside segments")
	default:
		// A new log writes its checkpoint before its first segment, so segments without a checkpoint always mean corruption.
		if err := l.saveCheckpoint(); err != nil {
			return err
		}
	}
	if bases, err = l.finishDeletion(bases); err != nil {
		return err
	}
	if err := l.checkFirstSegment(bases); err != nil {
		return err
	}
	if err := l.openSegments(bases); err != nil {
		return err
	}
	return l.recover()
}

// listSegments returns the base offsets of the segment files in ascending order.
func (l *Log) listSegments() ([]int64, error) {
	entries, err := fs.ReadDir(l.root.FS(), ".")
	if err != nil {
		return nil, storageError("list", l.name, err)
	}
	var bases []int64
	for _, entry := range entries {
		if base, ok := parseSegmentName(entry.Name()); ok {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return bases, nil
}

// finishDeletion completes an interrupted DeleteBelow. It removes the segments that lie entirely below the local log start,
// and returns the base offsets of the others.
func (l *Log) finishDeletion(bases []int64) ([]int64, error) {
	for len(bases) > 1 && bases[1] <= l.localStart {
		if err := l.root.Remove(segmentName(bases[0])); err != nil {
			return nil, storageError("remove", l.path(segmentName(bases[0])), err)
		}
		bases = bases[1:]
	}
	return bases, nil
}

// checkFirstSegment returns ErrCorrupt if the first segment begins above the local log start, which means that a file is
// missing.
func (l *Log) checkFirstSegment(bases []int64) error {
	if len(bases) > 0 && bases[0] > l.localStart {
		problem := fmt.Sprintf("the log begins at offset %d, and no segment holds it", l.localStart)
		return corruptError(l.path(segmentName(bases[0])), 0, problem)
	}
	return nil
}

// openSegments opens the segment files. If there are none, the log is new or a crash interrupted RestartAt, and it creates
// an empty segment at the local log start.
func (l *Log) openSegments(bases []int64) error {
	if len(bases) == 0 {
		s, err := l.createSegment(l.localStart)
		if err == nil {
			l.segments = []*segment{s}
		}
		return err
	}
	for i, base := range bases {
		name := segmentName(base)
		f, err := l.root.OpenFile(name, os.O_RDWR, 0)
		if err != nil {
			return storageError("open", l.path(name), err)
		}
		s := &segment{base: base, file: f}
		l.segments = append(l.segments, s)
		info, err := f.Stat()
		if err != nil {
			return storageError("stat", l.path(name), err)
		}
		s.size = info.Size()
		if i+1 < len(bases) {
			s.next = bases[i+1]
		}
	}
	return nil
}

// recover scans the active segment and truncates a torn write. It then trims the epochs and the high watermark, because the
// checkpoint may refer to unflushed records that a crash has lost.
func (l *Log) recover() error {
	s := l.active()
	l.flushed = max(l.flushed, s.base)
	if err := l.scanActiveSegment(s); err != nil {
		return err
	}
	l.epochs = l.epochs.within(l.logStart, s.next)
	l.highWatermark = min(l.highWatermark, s.next)
	return l.flush()
}

// scanActiveSegment verifies every batch of the active segment, and rebuilds the segment's index, its end offset and its
// entries in the epoch cache.
func (l *Log) scanActiveSegment(s *segment) error {
	name := l.path(segmentName(s.base))
	length := s.size
	r := NewReader(name, io.NewSectionReader(s.file, 0, length), 0)
	r.next = s.base
	s.next = s.base
	s.size = 0
	s.index = nil
	s.indexed = true
	for {
		b, err := r.Next()
		if err != nil {
			return l.truncateTornTail(s, length, err)
		}
		known := l.epochs.before(b.BaseOffset + 1)
		if l.epochs, err = known.withBatch(b.LeaderEpoch, b.BaseOffset); err != nil {
			return corruptError(name, s.size, err.Error())
		}
		s.add(b)
	}
}

// truncateTornTail handles err, which ended the scan of the active segment, whose file has length bytes. If the scan stopped
// below the recovery point, durable records are lost, and it returns an error. Damage above the recovery point is a torn
// write. It truncates that and syncs the file, so that a later crash cannot bring the bytes back.
func (l *Log) truncateTornTail(s *segment, length int64, err error) error {
	name := l.path(segmentName(s.base))
	atEOF := errors.Is(err, io.EOF)
	lostFlushedRecords := s.next < l.flushed
	switch {
	case atEOF && lostFlushedRecords:
		return corruptError(name, s.size, fmt.Sprintf("the file ends before offset %d, which was flushed", l.flushed))
	case atEOF:
		return nil
	case lostFlushedRecords || !errors.Is(err, ErrCorrupt):
		return err
	}
	l.tornBytes = length - s.size
	return storageError("cut", name, errors.Join(s.file.Truncate(s.size), s.file.Sync()))
}

// createSegment creates an empty segment that begins at base. Its directory entry is durable when createSegment returns.
func (l *Log) createSegment(base int64) (*segment, error) {
	name := segmentName(base)
	f, err := l.root.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, storageError("create", l.path(name), err)
	}
	if err := l.dir.Sync(); err != nil {
		return nil, errors.Join(storageError("sync", l.path(name), err), f.Close())
	}
	return &segment{base: base, next: base, file: f, indexed: true}, nil
}
