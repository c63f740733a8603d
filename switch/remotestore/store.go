package remotestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"

	"github.com/cpnode/cpnode/ops"
	switchover "github.com/cpnode/cpnode/switch"
	"github.com/cpnode/cpnode/switch/segmentlog"
)

var (
	// ErrNotListed means that no listed segment holds the offset.
	ErrNotListed = errors.New("offset is not in a listed remote segment")
	// ErrLost means that a segment is listed, but its data is missing.
	ErrLost = errors.New("remote segment is listed, but its data is missing")
	// ErrDamaged means that a metadata file is corrupt.
	ErrDamaged = errors.New("remote metadata is corrupt")
	// ErrConflict means that the same offset range was already uploaded with different records.
	ErrConflict = errors.New("range was uploaded with different records")
)

// Store stands in for Kafka's tiered storage, in a directory. The example broker and the fault tests use it, and cpnode serve does not.
// It has a subdirectory for each partition, which holds a data file and a metadata file for each segment.
type Store struct {
	root        *os.Root
	discardData bool // set by OpenWithoutBytes
}

// Open opens the store in dir. The directory must exist, so that an unmounted disk is not mistaken for an empty store.
func Open(dir string) (*Store, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("remote store: %w", err)
	}
	return &Store{root: root}, nil
}

// OpenWithoutBytes opens a store that lists uploaded segments but discards their data. It is for tests that must detect such
// a loss.
func OpenWithoutBytes(dir string) (*Store, error) {
	s, err := Open(dir)
	if err != nil {
		return nil, err
	}
	s.discardData = true
	return s, nil
}

// Close closes the directory.
func (s *Store) Close() error { return s.root.Close() }

func partitionDir(p ops.LogRef) string { return fmt.Sprintf("%s-%d", p.TopicID, p.Partition) }

// List returns a partition's segments, sorted by base offset and then by end offset. A partition without segments is not an
// error.
func (s *Store) List(ctx context.Context, p ops.LogRef) ([]Segment, error) {
	entries, err := fs.ReadDir(s.root.FS(), partitionDir(p))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list remote segments: %w", err)
	}
	var segments []Segment
	for _, entry := range entries {
		if !isMetadata(entry.Name()) {
			continue
		}
		segment, err := s.readMetadata(p, entry.Name())
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		if segment != nil {
			segments = append(segments, *segment)
		}
	}
	slices.SortFunc(segments, func(a, b Segment) int { return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(a.End, b.End)) })
	return segments, nil
}

// readMetadata reads one metadata file of a partition. It returns nil if the file does not exist.
func (s *Store) readMetadata(p ops.LogRef, name string) (*Segment, error) {
	b, err := s.root.ReadFile(path.Join(partitionDir(p), name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read remote metadata: %w", err)
	}
	segment, err := decodeMetadata(name, b)
	if err != nil {
		return nil, err
	}
	return &segment, nil
}

// Read returns whole, verified batches of a listed segment, starting with the one that contains offset. The segment must
// hold that offset. Read returns at least one batch, and more while their payloads fit into maxBytes and the segment
// continues.
//
// It can fail with ErrLost, segmentlog.ErrCorrupt or segmentlog.ErrStorage. The last two then refer to this store, not to
// the broker's local disk.
func (s *Store) Read(ctx context.Context, p ops.LogRef, segment Segment, offset int64, maxBytes int) ([]switchover.Batch, error) {
	name := path.Join(partitionDir(p), segment.baseName()+dataSuffix)
	f, err := s.root.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", name, ErrLost)
	}
	if err != nil {
		return nil, fmt.Errorf("read remote segment: %w", err)
	}
	from := segment.floorPosition(offset)
	r := segmentlog.NewReader(name, io.NewSectionReader(f, from, segment.Bytes-from), from)
	batches, err := r.From(offset, math.MaxInt64, maxBytes)
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("%s ends before offset %d, which is listed: %w", name, offset, ErrLost)
	}
	return batches, errors.Join(err, f.Close(), ctx.Err())
}

// Delete deletes a segment. It removes the metadata first, so that no listing includes a segment whose data is gone.
// Deleting a missing segment is not an error.
func (s *Store) Delete(ctx context.Context, p ops.LogRef, segment Segment) error {
	for _, suffix := range []string{metadataSuffix, dataSuffix} {
		err := s.root.Remove(path.Join(partitionDir(p), segment.baseName()+suffix))
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("delete remote segment: %w", err)
		}
	}
	return nil
}
