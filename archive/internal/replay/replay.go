// Package replay rebuilds a state from an archive. A replay extracts a base, which is a backup of the whole state, and applies the
// following segments of the Raft log. Each segment can record a digest, a checksum of the state, which the replay verifies.
//
// A state is the cluster's metadata at one log index, and a file is the state's entry for one data object. A [Source] selects the state to
// rebuild. The catalog is the listing of one cluster's archive. The floor is the oldest index that may be restored: the archive's owner,
// the cluster writing the archive, may delete whatever only earlier states need. A state needs the object of each file that is uploaded and
// not marked for deletion, and is complete if all those objects exist.
package replay

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Source selects a state in an archive.
type Source struct {
	Objects objectstore.Store
	// ClusterID selects the cluster whose archive is read. Empty means the newest owner that has a base.
	ClusterID string
	// ToIndex is the last log entry to apply, and ToTime the latest time of an entry to apply. If both are zero, all entries are
	// applied.
	ToIndex uint64
	ToTime  time.Time
}

// Point is the state that a replay has reached.
type Point struct {
	ClusterID string
	Index     uint64
	TimeMs    int64 // the time of the state's last change
	Digest    string
	BaseIndex uint64
	Segments  int // the number of segments applied to the base
	// BeyondGap is the newest archived index if an unfinished upload of an earlier segment prevents restoring that index, and otherwise 0.
	BeyondGap uint64
}

// ErrDigest means that a segment belongs to a different history than the replayed state. The text begins the error message.
var ErrDigest = errors.New("the replayed state has digest")

// replayAttempts limits how often a replay restarts because the archive's owner has deleted objects that the replay needs.
const replayAttempts = 3

// Run lists the archive, and replays the selected state to path. If the replay fails while a running owner is deleting the oldest part
// of the archive, Run starts again.
func Run(ctx context.Context, from Source, path string) (*Replayer, error) {
	c, err := from.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		r, err := Start(ctx, from, c, path)
		if err == nil {
			return r, nil
		}
		again, listErr := from.Catalog(ctx)
		switch {
		// If the oldest part of the archive is unchanged, deletions do not explain the failure.
		case listErr != nil || again.Oldest() == c.Oldest():
			return nil, err
		case attempt == replayAttempts:
			return nil, fmt.Errorf("%w: %w", layout.ErrOutOfWindow, err)
		}
		c = again
	}
}

// Catalog lists the archive of s.ClusterID or, if ClusterID is empty, of the newest owner with a complete base. The error is
// layout.ErrNoArchive if there is no such archive, or if the operator has abandoned the archive.
func (s Source) Catalog(ctx context.Context) (*layout.Catalog, error) {
	b := layout.Bucket{Objects: s.Objects}
	owners, err := b.Owners(ctx)
	if err != nil {
		return nil, err
	}
	if s.ClusterID != "" {
		owners = slices.DeleteFunc(owners, func(o layout.Owner) bool { return o.ClusterID != s.ClusterID })
		if len(owners) == 0 {
			return nil, fmt.Errorf("%w of cluster %q: cpnode archive status lists the clusters that have one",
				layout.ErrNoArchive, s.ClusterID)
		}
	}
	if len(owners) == 0 {
		return nil, fmt.Errorf("%w: there is nothing below %s; check the object store and its prefix",
			layout.ErrNoArchive, layout.OwnersPrefix)
	}
	for _, o := range slices.Backward(owners) {
		switch c, err := b.Catalog(ctx, o.ClusterID); {
		case err != nil:
			return nil, err
		case c.Abandoned:
			return nil, fmt.Errorf("%w: the archive of cluster %s was abandoned; restore a backup file instead",
				layout.ErrNoArchive, o.ClusterID)
		case len(c.CompleteBases()) > 0:
			return c, nil
		}
	}
	return nil, fmt.Errorf("%w: cluster %s has no complete base; let its mirror finish the first copy, or restore a backup file instead",
		layout.ErrNoArchive, owners[len(owners)-1].ClusterID)
}

// after reports whether an entry with the given index and time comes after the selected state.
func (s Source) after(index uint64, timeMs int64) bool {
	return (s.ToIndex > 0 && index > s.ToIndex) || (!s.ToTime.IsZero() && timeMs > s.ToTime.UnixMilli())
}

// Replayer applies segments to a base.
type Replayer struct {
	from    Source
	State   *store.Store
	Machine *fsm.FSM
	Point   Point
	Last    uint64 // the index of the last entry read; unlike the state's index, it counts Raft's internal entries
	arrived bool   // the selected state is reached: the next entry is beyond that state

	Manifest string // the key of the base's manifest

	// Observe, if set, is called with the state after each batch of entries. Batches are cut so that Observe sees every object and
	// every table version.
	Observe func(*store.ReadTx) error
	// BeforeMerge, if set, is called with the data of each merge-batches entry, and the state before the entry.
	BeforeMerge func(_ *store.ReadTx, entry []byte) error
	// BeforePurge, if set, is called with the state before each purge-deleted-logs entry.
	BeforePurge func(*store.ReadTx) error
	// observesEach makes every entry a separate batch, so that Observe sees every state.
	observesEach bool
}

// Start extracts a base to path, and applies the catalog's segments up to the selected state. The caller must close the replayer's
// State.
func Start(ctx context.Context, from Source, c *layout.Catalog, path string) (*Replayer, error) {
	r, err := Open(ctx, from, c, path)
	if err != nil {
		return nil, err
	}
	if err := r.Advance(ctx, c); err != nil {
		return nil, errors.Join(err, r.State.Close())
	}
	return r, nil
}

// Open extracts to path the newest base at or before the selected state, and opens the base with a state machine, ready to apply segments.
// Unlike Start, Open applies no segments.
func Open(ctx context.Context, from Source, c *layout.Catalog, path string) (*Replayer, error) {
	r := &Replayer{from: from, Point: Point{ClusterID: string(c.At)}}
	if err := r.extract(ctx, c, path); err != nil {
		return nil, err
	}
	var err error
	if r.State, err = store.Open(path, store.Options{Sync: store.SyncNever}); err != nil {
		return nil, err
	}
	// A replay has no node to stop, and does not wait for disk space. The method apply gets any failure from Machine.Err.
	if r.Machine, err = fsm.New(r.State, fsm.Owner{Stopped: func(error) {}, NoSpace: func(error) bool { return false }}); err == nil {
		err = r.notePoint()
	}
	if err != nil {
		return nil, errors.Join(err, r.State.Close())
	}
	return r, nil
}

// extract writes to path the newest base at or before the selected state. If the base is corrupt, extract tries older bases, from which the
// same state is reached by applying more segments.
func (r *Replayer) extract(ctx context.Context, c *layout.Catalog, path string) error {
	var corruption error
	for _, b := range slices.Backward(c.CompleteBases()) {
		if r.from.after(b.Index, b.TimeMs) {
			continue
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		err := layout.Bucket{Objects: r.from.Objects}.ExtractBase(ctx, c.At, b, path)
		if !errors.Is(err, layout.ErrDamaged) {
			r.Last = b.Index
			r.Point.BaseIndex = b.Index
			r.Manifest = c.At.Manifest(b)
			return err
		}
		corruption = errors.Join(corruption, err)
	}
	if corruption != nil {
		return fmt.Errorf("no base can be read: %w", corruption)
	}
	return fmt.Errorf("--to is before the oldest base; %s; "+
		"for the archive of an earlier cluster, see cpnode archive status and add --cluster ID",
		layout.DescribeRanges(c.Ranges()))
}

// Continue is like Advance, but first selects a different state, or a different store with the same archive.
func (r *Replayer) Continue(ctx context.Context, from Source, c *layout.Catalog) error {
	r.from = from
	r.arrived = false
	return r.Advance(ctx, c)
}

// Advance applies the segments after the current state, up to the selected state. An error is returned if the selected state was not
// reached, or is below the floor.
func (r *Replayer) Advance(ctx context.Context, c *layout.Catalog) error {
	r.Point.BeyondGap = 0
	err := r.applyChain(ctx, c)
	if err != nil && ctx.Err() == nil {
		// List what can be restored without the segment that failed.
		return fmt.Errorf("%w; %s", err, layout.DescribeRanges(without(c, r.Point.Index).Ranges()))
	}
	// done means that the replay has stopped at the selected state, rather than at the end of the segments. Segments beyond SettledTail
	// were uploaded ahead of an unfinished upload, so a gap before those segments is not a loss.
	switch done := r.arrived || r.Last == r.from.ToIndex; {
	case err != nil:
		return err
	case !done && r.Last < c.SettledTail():
		return fmt.Errorf("the archive has a hole: the segment after entry %d is missing; %s", r.Last, layout.DescribeRanges(c.Ranges()))
	case !done && r.from.ToIndex > 0:
		return fmt.Errorf("--to is after the newest entry; %s", layout.DescribeRanges(c.Ranges()))
	case r.Point.Index < c.Floor():
		return fmt.Errorf("entry %d is below the floor, so its objects may be deleted; %s",
			r.Point.Index, layout.DescribeRanges(c.Ranges()))
	// The replay has stopped at an unfinished upload. Report the newest archived index, which cannot be restored.
	case !done && r.Last < c.Tail():
		r.Point.BeyondGap = c.Tail()
	}
	return nil
}

// without returns a copy of the catalog without the segments that contain the entry after index. After a replay has failed at that entry,
// the copy shows which ranges can still be restored.
func without(c *layout.Catalog, index uint64) *layout.Catalog {
	rest := *c
	rest.Segments = slices.DeleteFunc(slices.Clone(c.Segments), func(s layout.Segment) bool { return s.First <= index+1 && index < s.Last })
	return &rest
}

// applyChain downloads and applies the segments after r.Last, the last log index read, up to the selected state or the first gap. r.arrived
// is set once the selected state is reached.
func (r *Replayer) applyChain(ctx context.Context, c *layout.Catalog) error {
	// Omit the segments that begin after ToIndex. The time 0 disables the check of ToTime, which ApplySegment makes for each entry.
	chain := slices.DeleteFunc(c.Chain(r.Last), func(s layout.Segment) bool { return r.arrived || r.from.after(s.First, 0) })
	objects := make([]layout.Wanted, len(chain))
	for i, s := range chain {
		objects[i] = c.At.SegmentObject(s)
	}
	contents := layout.Bucket{Objects: r.from.Objects}.Prefetch(ctx, objects)
	defer contents.Close()
	for i := 0; i < len(chain) && !r.arrived && r.Last != r.from.ToIndex; i++ {
		content, err := contents.Next()
		if err != nil {
			return err
		}
		if err := r.ApplySegment(c.At, chain[i], content); err != nil {
			return err
		}
	}
	return nil
}

// applyBatch is how many entries share a transaction, as on a node.
const applyBatch = 256

// ApplySegment verifies the content of a segment that continues the current state, and applies the entries after r.Last, the last log index
// read. ApplySegment stops at the selected state, setting r.arrived, and compares the state with the segment's digest.
func (r *Replayer) ApplySegment(at layout.Location, s layout.Segment, content []byte) error {
	h, entries, err := layout.DecodeSegment(at, s, content)
	if err != nil {
		return err
	}
	batch := make([]*raft.Log, 0, applyBatch)
	// Skip the entries that the base or an overlapping segment has already supplied.
	for _, entry := range entries[r.Last+1-s.First:] {
		if r.arrived = r.from.after(entry.Index, r.timeOf(entry)); r.arrived {
			break
		}
		// BeforeMerge needs the state directly before a merge, so apply the collected entries first.
		if r.BeforeMerge != nil && opOf(entry) == "merge-batches" {
			if err := r.showMerge(batch, entry); err != nil {
				return err
			}
			batch = batch[:0]
		}
		if r.BeforePurge != nil && opOf(entry) == "purge-deleted-logs" {
			if err := r.showPurge(batch); err != nil {
				return err
			}
			batch = batch[:0]
		}
		r.Last = entry.Index
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			batch = append(batch, entry)
		}
		// Entries are applied in batches. A batch ends early where the digest is checked, or where Observe must see the state.
		if len(batch) < applyBatch && entry.Index != h.DigestIndex && !r.endsBatch(entry) {
			continue
		}
		if err := r.apply(batch); err != nil {
			return err
		}
		batch = batch[:0]
		if entry.Index == h.DigestIndex {
			if err := r.checkDigest(string(h.Digest[:])); err != nil {
				return fmt.Errorf("%s: %w", at.Segment(s), err)
			}
		}
	}
	if err := r.apply(batch); err != nil {
		return err
	}
	r.Point.Segments++
	return r.notePoint()
}

// endsBatch reports whether Observe must see the state directly after an entry. With observesEach, Observe sees every state. Otherwise the
// batch must end after a commit to an Iceberg table, because the next commit overwrites the name of the table's metadata file. Data objects
// need no such care, because their files stay in the state until the floor has passed them.
func (r *Replayer) endsBatch(entry *raft.Log) bool {
	if r.Observe == nil || entry.Type != raft.LogCommand {
		return false
	}
	return r.observesEach || opOf(entry) == "commit-table"
}

// opOf returns the operation of an entry, or "" if the entry has none.
func opOf(entry *raft.Log) (op string) {
	if entry.Type == raft.LogCommand {
		op, _, _ = ops.Peek(entry.Data) // applying an undecodable entry fails later
	}
	return op
}

// showMerge applies the entries that precede a merge, and calls BeforeMerge.
func (r *Replayer) showMerge(preceding []*raft.Log, merge *raft.Log) error {
	if err := r.apply(preceding); err != nil {
		return err
	}
	return r.State.View(func(tx *store.ReadTx) error { return r.BeforeMerge(tx, merge.Data) })
}

// showPurge applies the entries that precede a purge, and calls BeforePurge.
func (r *Replayer) showPurge(preceding []*raft.Log) error {
	if err := r.apply(preceding); err != nil {
		return err
	}
	return r.State.View(r.BeforePurge)
}

// timeOf returns the time of an entry, or 0 if the replay does not select by time. Decoding errors are ignored here, because applying such
// an entry fails.
func (r *Replayer) timeOf(entry *raft.Log) (timeMs int64) {
	if entry.Type == raft.LogCommand && !r.from.ToTime.IsZero() {
		_, timeMs, _ = ops.Peek(entry.Data)
	}
	return timeMs
}

// apply applies a batch of log entries to the state, and then calls Observe, if set. apply fails if the state has reached a feature level
// that this release does not support.
func (r *Replayer) apply(batch []*raft.Log) error {
	if len(batch) == 0 {
		return nil
	}
	r.Machine.ApplyBatch(batch)
	if err := r.Machine.Err(); errors.Is(err, ops.ErrEntry) {
		return fmt.Errorf("%w; a newer release may have written it", err)
	} else if err != nil {
		return err
	}
	if err := ops.Supported(r.Machine.FeatureLevel()); err != nil || r.Observe == nil {
		return err
	}
	return r.State.View(r.Observe)
}

// checkDigest returns ErrDigest unless the replayed state has the digest that the cluster recorded in the segment.
func (r *Replayer) checkDigest(want string) error {
	return r.State.View(func(tx *store.ReadTx) error {
		if got := tx.Meta().Digest.String(); got != want {
			return fmt.Errorf("%w %s at entry %d, but the cluster had %s", ErrDigest, got, r.Last, want)
		}
		return nil
	})
}

// notePoint copies the index, time and digest of the current state into r.Point.
func (r *Replayer) notePoint() error {
	return r.State.View(func(tx *store.ReadTx) error {
		r.Point.Index = tx.Meta().AppliedIndex
		r.Point.TimeMs = tx.Meta().LastClockMs
		r.Point.Digest = tx.Meta().Digest.String()
		return nil
	})
}
