package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Source selects a state in an archive.
type Source struct {
	Objects objectstore.Store
	// ClusterID names the archive. Empty means that of the newest owner that has a base.
	ClusterID string
	// ToIndex is the last entry to apply, and ToTime the latest time of one. If both are zero, all are applied.
	ToIndex uint64
	ToTime  time.Time
}

// Point is the state that a replay has reached.
type Point struct {
	ClusterID string `json:"cluster_id"`
	Index     uint64 `json:"index"`
	TimeMs    int64  `json:"time"` // of its last change
	Digest    string `json:"digest"`
	BaseIndex uint64 `json:"base_index"`
	Segments  int    `json:"segments"` // applied to the base
	// BeyondGap is the newest archived entry if it cannot be restored, because the upload of an earlier segment has not ended.
	BeyondGap uint64 `json:"beyond_gap,omitempty"`
}

// Replay writes the selected state to a new state file at path. It verifies the checksums of all that it reads, and
// the digest that each segment records. It changes nothing in the store.
func Replay(ctx context.Context, from Source, path string) (Point, error) {
	r, err := listAndReplay(ctx, from, path)
	if err != nil {
		return Point{}, err
	}
	return r.point, r.state.Close()
}

// replayAttempts bounds the replays of an archive whose owner keeps deleting what they read.
const replayAttempts = 3

// listAndReplay starts again if it fails while a running owner deletes the oldest part of the archive.
func listAndReplay(ctx context.Context, from Source, path string) (*replayer, error) {
	c, err := from.catalog(ctx)
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		r, err := startReplay(ctx, from, c, path)
		if err == nil {
			return r, nil
		}
		again, listErr := from.catalog(ctx)
		switch {
		case listErr != nil || again.oldest() == c.oldest():
			return nil, err
		case attempt == replayAttempts:
			return nil, fmt.Errorf("%w: %w", ErrOutOfWindow, err)
		}
		c = again
	}
}

// InWindow reports whether a point can still be restored. Once it cannot, its objects may be deleted.
func InWindow(ctx context.Context, objects objectstore.Store, p Point) (bool, error) {
	c, err := bucket{objects}.catalog(ctx, p.ClusterID)
	return err == nil && !c.abandoned && len(c.completeBases()) > 0 && p.Index >= c.floor(), err
}

// catalog lists the archive that the source selects.
func (s Source) catalog(ctx context.Context) (*catalog, error) {
	b := bucket{s.Objects}
	owners, err := b.owners(ctx)
	if err != nil {
		return nil, err
	}
	if s.ClusterID != "" {
		owners = slices.DeleteFunc(owners, func(o Owner) bool { return o.ClusterID != s.ClusterID })
		if len(owners) == 0 {
			return nil, fmt.Errorf("%w of cluster %q: cpnode archive status lists the clusters that have one", ErrNoArchive, s.ClusterID)
		}
	}
	if len(owners) == 0 {
		return nil, fmt.Errorf("%w: there is nothing below %s; check the object store and its prefix", ErrNoArchive, ownersPrefix)
	}
	for _, o := range slices.Backward(owners) {
		switch c, err := b.catalog(ctx, o.ClusterID); {
		case err != nil:
			return nil, err
		case c.abandoned:
			return nil, fmt.Errorf("%w: the archive of cluster %s was abandoned; restore a backup file instead", ErrNoArchive, o.ClusterID)
		case len(c.completeBases()) > 0:
			return c, nil
		}
	}
	return nil, fmt.Errorf("%w: cluster %s has no complete base; restore a backup file instead", ErrNoArchive, owners[len(owners)-1].ClusterID)
}

// after reports whether an entry lies beyond the selected state.
func (s Source) after(index uint64, timeMs int64) bool {
	return s.ToIndex > 0 && index > s.ToIndex || !s.ToTime.IsZero() && timeMs > s.ToTime.UnixMilli()
}

// replayer applies segments to a base.
type replayer struct {
	from    Source
	state   *store.Store
	machine *fsm.FSM
	point   Point
	last    uint64 // the last entry that was read; the state's index leaves out Raft's own entries
	arrived bool   // the next entry lies beyond the selected state

	manifest string // the key of the base's manifest
}

// startReplay brings the state at path as far as the catalog allows. The caller closes the replayer's state.
func startReplay(ctx context.Context, from Source, c *catalog, path string) (*replayer, error) {
	r := &replayer{from: from, point: Point{ClusterID: string(c.at)}}
	if err := r.extract(ctx, c, path); err != nil {
		return nil, err
	}
	var err error
	if r.state, err = store.Open(path, store.Options{Sync: store.SyncNever}); err != nil {
		return nil, err
	}
	if r.machine, err = fsm.New(r.state, fsm.Owner{Stopped: func(error) {}, NoSpace: func(error) bool { return false }}); err == nil {
		err = r.advance(ctx, c)
	}
	if err != nil {
		return nil, errors.Join(err, r.state.Close())
	}
	return r, nil
}

// extract takes the newest base before the selected state, or an older one if that is damaged.
func (r *replayer) extract(ctx context.Context, c *catalog, path string) error {
	var damage error
	for _, b := range slices.Backward(c.completeBases()) {
		if r.from.after(b.index, b.timeMs) {
			continue
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		err := bucket{r.from.Objects}.extractBase(ctx, c.at, b, path)
		if !errors.Is(err, errDamaged) {
			r.last, r.point.BaseIndex, r.manifest = b.index, b.index, c.at.manifest(b)
			return err
		}
		damage = errors.Join(damage, err)
	}
	if damage != nil {
		return fmt.Errorf("no base can be read: %w", damage)
	}
	return fmt.Errorf("--to is before the oldest base; %s; for the archive of an earlier cluster, see cpnode archive status and add --cluster ID", describeRanges(c.ranges()))
}

// advance applies the segments that follow the state, and checks that it may be restored.
func (r *replayer) advance(ctx context.Context, c *catalog) error {
	r.point.BeyondGap = 0
	err := r.applyChain(ctx, c)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w; %s", err, describeRanges(without(c, r.point.Index).ranges()))
	}
	switch done := r.arrived || r.last == r.from.ToIndex; {
	case err != nil:
		return err
	case !done && r.last < c.settledTail():
		return fmt.Errorf("the archive has a hole: the segment after entry %d is missing; %s", r.last, describeRanges(c.ranges()))
	case !done && r.from.ToIndex > 0:
		return fmt.Errorf("--to is after the newest entry; %s", describeRanges(c.ranges()))
	case r.point.Index < c.floor():
		return fmt.Errorf("entry %d is below the floor, so its objects may be deleted; %s", r.point.Index, describeRanges(c.ranges()))
	case !done && r.last < c.tail():
		r.point.BeyondGap = c.tail()
	}
	return nil
}

// without is the catalog as it would be if the segments that lead on from an index were missing.
func without(c *catalog, index uint64) *catalog {
	rest := *c
	rest.segments = slices.DeleteFunc(slices.Clone(c.segments), func(s segment) bool { return s.first <= index+1 && index < s.last })
	return &rest
}

func (r *replayer) applyChain(ctx context.Context, c *catalog) error {
	if err := r.notePoint(); err != nil {
		return err
	}
	chain := slices.DeleteFunc(c.chain(r.last), func(s segment) bool { return r.arrived || r.from.after(s.first, 0) })
	objects := make([]wanted, len(chain))
	for i, s := range chain {
		objects[i] = c.at.segmentObject(s)
	}
	contents := bucket{r.from.Objects}.prefetch(ctx, objects)
	defer contents.close()
	for i := 0; i < len(chain) && !r.arrived && r.last != r.from.ToIndex; i++ {
		content, err := contents.next()
		if err != nil {
			return err
		}
		if err := r.applySegment(c.at, chain[i], content); err != nil {
			return err
		}
		r.point.Segments++
		if err := r.notePoint(); err != nil {
			return err
		}
	}
	return nil
}

// applyBatch is how many entries share a transaction, as on a node.
const applyBatch = 256

func (r *replayer) applySegment(at location, s segment, content []byte) error {
	h, entries, err := decodeSegment(at, s, content)
	if err != nil {
		return err
	}
	batch := make([]*raft.Log, 0, applyBatch)
	for _, entry := range entries[r.last+1-s.first:] {
		if r.arrived = r.from.after(entry.Index, r.timeOf(entry)); r.arrived {
			break
		}
		if r.last = entry.Index; entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			batch = append(batch, entry)
		}
		if len(batch) < applyBatch && entry.Index != h.DigestIndex {
			continue
		}
		if err := r.apply(batch); err != nil {
			return err
		}
		if batch = batch[:0]; entry.Index == h.DigestIndex {
			if err := r.checkDigest(string(h.Digest[:])); err != nil {
				return fmt.Errorf("%s: %w", at.segment(s), err)
			}
		}
	}
	return r.apply(batch)
}

// timeOf is 0 where the time does not matter. An entry that does not decode fails when it is applied.
func (r *replayer) timeOf(entry *raft.Log) (timeMs int64) {
	if entry.Type == raft.LogCommand && !r.from.ToTime.IsZero() {
		_, timeMs, _ = ops.Peek(entry.Data)
	}
	return timeMs
}

func (r *replayer) apply(batch []*raft.Log) error {
	if len(batch) == 0 {
		return nil
	}
	r.machine.ApplyBatch(batch)
	if err := r.machine.Err(); errors.Is(err, ops.ErrEntry) {
		return fmt.Errorf("%w; a newer release may have written it", err)
	} else if err != nil {
		return err
	}
	return ops.Supported(r.machine.FeatureLevel())
}

func (r *replayer) checkDigest(want string) error {
	return r.state.View(func(tx *store.ReadTx) error {
		if got := tx.Meta().Digest.String(); got != want {
			return fmt.Errorf("the replayed state has digest %s at entry %d, but the cluster had %s", got, r.last, want)
		}
		return nil
	})
}

func (r *replayer) notePoint() error {
	return r.state.View(func(tx *store.ReadTx) error {
		r.point.Index, r.point.TimeMs, r.point.Digest = tx.Meta().AppliedIndex, tx.Meta().LastClockMs, tx.Meta().Digest.String()
		return nil
	})
}
