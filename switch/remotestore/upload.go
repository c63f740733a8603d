package remotestore

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/durable"
	"github.com/cpnode/cpnode/ops"
	switchover "github.com/cpnode/cpnode/switch"
	"github.com/cpnode/cpnode/switch/segmentlog"
)

// Upload copies a rolled segment to the store. It verifies every batch, and that the batches add up to the whole segment,
// because brokers delete their local copies once the segment is listed.
//
// Uploading the same segment again, from any replica, does nothing. Upload returns ErrConflict if the range is listed with
// different records. Reading the source can fail with segmentlog.ErrCorrupt or segmentlog.ErrStorage, and writing with an
// error of the operating system.
func (s *Store) Upload(ctx context.Context, p ops.LogRef, from *segmentlog.SegmentFile) error {
	segment := Segment{Segment: from.Segment, Epochs: from.Epochs}
	listed, err := s.readMetadata(p, segment.baseName()+metadataSuffix)
	switch {
	case err != nil:
		return err
	case listed != nil && listed.hasSameRecords(segment):
		return nil
	case listed != nil:
		return fmt.Errorf("%s %s: %w", partitionDir(p), segment.baseName(), ErrConflict)
	}
	err = durable.Make(s.root, partitionDir(p))
	if err == nil {
		err = s.removeAbandoned(partitionDir(p))
	}
	if err != nil {
		return fmt.Errorf("upload: %w", err)
	}
	err = s.writeAtomically(p, segment.baseName()+dataSuffix, s.discardData, func(w io.Writer) (err error) {
		segment.index, err = copyBatches(ctx, w, from)
		return err
	})
	if err != nil {
		return fmt.Errorf("upload %s: %w", segment.baseName(), err)
	}
	// The metadata file makes the segment visible, so it is written only now that the data is durable. A crash in between
	// leaves an unlisted data file, which a repeated upload replaces.
	encoded, err := segment.encodeMetadata()
	if err == nil {
		err = s.writeAtomically(p, segment.baseName()+metadataSuffix, false, func(w io.Writer) error {
			_, err := w.Write(encoded)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("upload metadata of %s: %w", segment.baseName(), err)
	}
	return nil
}

// copyBatches verifies the batches of a segment, copies them to w, and returns the segment's sparse index.
func copyBatches(ctx context.Context, w io.Writer, from *segmentlog.SegmentFile) ([][2]int64, error) {
	r := segmentlog.NewReader(fmt.Sprintf("segment %d", from.Base), from, 0)
	index := [][2]int64{}
	next := from.Base
	var frame []byte
	for {
		position := r.Position()
		b, err := r.Next()
		if errors.Is(err, io.EOF) {
			return index, checkCopyComplete(from.Segment, next, r.Position())
		}
		if err == nil && b.BaseOffset != next {
			err = fmt.Errorf("segment %d: batch at offset %d: %w", from.Base, b.BaseOffset, segmentlog.ErrCorrupt)
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		if n := len(index); n == 0 || position-index[n-1][1] >= indexInterval {
			index = append(index, [2]int64{b.BaseOffset, position})
		}
		frame = segmentlog.AppendFrame(frame[:0], b)
		if _, err := w.Write(frame); err != nil {
			return nil, err
		}
		next = b.NextOffset()
	}
}

// checkCopyComplete returns segmentlog.ErrCorrupt unless the copy's end offset and size are those of the segment.
func checkCopyComplete(s switchover.Segment, end, bytes int64) error {
	if end != s.End || bytes != s.Bytes {
		return fmt.Errorf("segment %d: ends at offset %d, not %d: %w", s.Base, end, s.End, segmentlog.ErrCorrupt)
	}
	return nil
}

// An upload in progress writes to a temporary file, whose name is incomingPrefix and a random suffix. It writes
// continuously, so a file that has not been modified for abandonedAfter was left by a process that died.
const (
	incomingPrefix = "incoming."
	abandonedAfter = 24 * time.Hour
)

// removeAbandoned removes the temporary files that interrupted uploads have left in dir.
func (s *Store) removeAbandoned(dir string) error {
	entries, err := fs.ReadDir(s.root.FS(), dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), incomingPrefix) {
			continue
		}
		info, err := entry.Info()
		if err == nil && time.Since(info.ModTime()) > abandonedAfter {
			err = s.root.Remove(path.Join(dir, entry.Name()))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // another broker may have removed or renamed the file
			return err
		}
	}
	return nil
}

// writeAtomically calls write to fill a temporary file, syncs it, and renames it to name, so that no reader sees a partial
// file. If drop is set, it removes the temporary file instead of renaming it.
func (s *Store) writeAtomically(p ops.LogRef, name string, drop bool, write func(io.Writer) error) error {
	tempName := path.Join(partitionDir(p), incomingPrefix+rand.Text())
	f, err := s.root.OpenFile(tempName, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(f, indexInterval)
	err = write(buffered)
	if err == nil {
		err = buffered.Flush()
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil || drop {
		return errors.Join(err, s.root.Remove(tempName))
	}
	if err := s.root.Rename(tempName, path.Join(partitionDir(p), name)); err != nil {
		return errors.Join(err, s.root.Remove(tempName))
	}
	return durable.Sync(s.root, partitionDir(p))
}
