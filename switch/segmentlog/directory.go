package segmentlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/base/durable"
	switchover "github.com/cpnode/cpnode/switch"
)

// SegmentFile is a rolled segment that is open for copying. It stays readable even if the log deletes the segment. The
// caller must close it.
type SegmentFile struct {
	io.Reader
	switchover.Segment
	// Epochs lists the leader epochs of the segment's records. The first entry starts at Base.
	Epochs []switchover.EpochStart
	file   *os.File
}

// Close closes the file.
func (f *SegmentFile) Close() error { return f.file.Close() }

// OpenSegment opens the rolled segment with the given base offset, for an upload. The caller must ensure that its records
// are below the high watermark, because others could be truncated during the read. It returns switchover.ErrNotLocal if the
// segment is missing or active. It can also fail with ErrStorage or ErrClosed.
func (l *Log) OpenSegment(base int64) (*SegmentFile, error) {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return nil, err
	}
	for _, s := range l.segments[:len(l.segments)-1] {
		if s.base == base {
			return l.openSegment(s)
		}
	}
	return nil, fmt.Errorf("%s: no rolled segment at %d: %w", l.name, base, switchover.ErrNotLocal)
}

// openSegment opens a separate descriptor for the segment, which stays valid when the log closes its own. The caller holds
// writeMu.
func (l *Log) openSegment(s *segment) (*SegmentFile, error) {
	f, err := l.root.Open(segmentName(s.base))
	if err != nil {
		return nil, storageError("open", l.path(segmentName(s.base)), err)
	}
	return &SegmentFile{
		Reader: f,
		Base:   s.base, End: s.next, Bytes: s.size,
		Epochs: l.epochs.within(s.base, s.next),
		file:   f,
	}, nil
}

// Rename moves the log's directory to dir on the same file system, while the log stays open. A broker uses it to put a
// future log in the place of the log that it replaces. dir must be missing or empty. Rename can fail with ErrClosed or
// ErrStorage. After ErrStorage, Dir returns the directory's actual name.
func (l *Log) Rename(dir string) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); err != nil {
		return err
	}
	old := l.name
	if err := os.Rename(old, dir); err != nil {
		return storageError("rename", old, err)
	}
	l.stateMu.Lock()
	l.name = dir
	l.stateMu.Unlock()
	err := errors.Join(durable.Sync(durable.Machine, filepath.Dir(dir)), durable.Sync(durable.Machine, filepath.Dir(old)))
	return storageError("rename", old, err)
}

// Remove closes the log and deletes its directory. It is idempotent, and can fail with ErrStorage.
func (l *Log) Remove() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.checkWritable(); !errors.Is(err, ErrClosed) {
		if err := l.closeFiles(); err != nil {
			return storageError("close", l.name, err)
		}
	}
	if err := os.RemoveAll(l.name); err != nil {
		return storageError("remove", l.name, err)
	}
	return storageError("remove", l.name, durable.Sync(durable.Machine, filepath.Dir(l.name)))
}
