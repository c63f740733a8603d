package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// maxNamedRanges bounds Loss.Unreadable.
const maxNamedRanges = 5

// Loss describes the objects that a state needs, but that are missing from the store or have the wrong size.
type Loss struct {
	// At is the state that needs the objects.
	At      Point `json:"at"`
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// SinceMs is when the oldest missing object was committed, in Unix ms.
	SinceMs int64 `json:"since"`
	// Unreadable describes some offset ranges of the oldest missing objects, in human-readable form.
	Unreadable []string `json:"unreadable,omitempty"`
	// Complete is the newest earlier state whose objects all exist, or nil if the window has no such state.
	Complete *Point `json:"complete,omitempty"`
	// LaterOffsets is the number of offsets, over all partitions, that exist in At but not in Complete.
	LaterOffsets int64 `json:"later_offsets"`
}

// FindLoss checks that the objects exist for the state that Replay wrote to path. The result is nil if no object is missing, and
// ErrOutOfWindow if the owner may have deleted the missing objects since the replay. FindLoss needs disk space for a second state next to
// path.
func FindLoss(ctx context.Context, objects objectstore.Store, at Point, path string) (*Loss, error) {
	state, err := store.Open(path, store.Options{Sync: store.SyncNever})
	if err != nil {
		return nil, err
	}
	finder := lossFinder{objects: objects, state: state, scratch: path + ".earlier"}
	loss, err := finder.find(ctx, at, 0)
	return loss, errors.Join(err, state.Close())
}

// lossFinder compares a replayed state with the store.
type lossFinder struct {
	objects objectstore.Store
	state   *store.Store
	scratch string       // the path at which earlier states are replayed
	oldest  []store.File // the first few missing files, sorted by ID
}

// find describes the missing objects of the state at the given point, and searches for the newest earlier state whose objects all exist.
// Only the files whose ID is greater than after are checked. find returns nil if no object is missing, and ErrOutOfWindow if the owner may
// have deleted the missing objects.
func (f *lossFinder) find(ctx context.Context, at Point, after uint64) (*Loss, error) {
	loss := &Loss{At: at}
	if err := f.lookUp(ctx, after, loss); err != nil || loss.Objects == 0 {
		return nil, err
	}
	// The owner writes the floor before deleting, so this listing shows any floor that explains a missing object.
	c, err := layout.Bucket{Objects: f.objects}.Catalog(ctx, at.ClusterID)
	if err != nil {
		return nil, err
	}
	if c.Abandoned || at.Index < c.Floor() {
		return nil, ErrOutOfWindow
	}
	loss.SinceMs = f.oldest[0].CommittedAt
	if loss.Unreadable, err = f.nameOffsets(); err != nil {
		return nil, err
	}
	defer os.Remove(f.scratch) //nolint:errcheck // its directory is removed later
	index, err := replay.NewestComplete(ctx, f.objects, c, at.Index, &f.oldest[0], f.scratch)
	if err == nil && index > 0 {
		err = f.compare(ctx, c, index, loss)
	}
	return loss, err
}

// lookUp counts in loss the missing objects of the files whose ID is greater than after, and keeps the oldest of the missing files in
// f.oldest.
func (f *lossFinder) lookUp(ctx context.Context, after uint64, loss *Loss) error {
	return f.state.View(func(tx *store.ReadTx) error {
		files := func(fn func(store.File) bool) error {
			return tx.Files(after, func(file *store.File) bool { return fn(*file) })
		}
		// count is an upper bound on the files to check. Above MaxStats, listing the store replaces the individual look-ups.
		count := min(uint64(tx.Meta().Totals.FilesUploaded), tx.Meta().LastFileID-after)
		err := walk.MissingFiles(ctx, files, f.objects, count > walk.MaxLookUps, func(file store.File) {
			loss.Objects++
			loss.Bytes += file.Size
			f.oldest = append(f.oldest, file)
			slices.SortFunc(f.oldest, func(a, b store.File) int { return cmp.Compare(a.ID, b.ID) })
			f.oldest = f.oldest[:min(len(f.oldest), maxNamedRanges)]
		})
		return cmp.Or(err, ctx.Err())
	})
}

// nameOffsets describes up to maxNamedRanges offset ranges stored in the oldest missing objects.
func (f *lossFinder) nameOffsets() (names []string, _ error) {
	err := f.state.View(func(tx *store.ReadTx) error {
		name := func(k store.LogKey, l *store.Log, b *store.Batch) error {
			if len(names) == maxNamedRanges {
				return nil
			}
			topic, _, err := tx.Topic(k.Topic)
			first := max(b.BaseOffset, l.LogStartOffset)
			names = append(names, fmt.Sprintf("topic %s, partition %d, offsets %d to %d", topic.Name, k.Partition, first, b.LastOffset))
			return err
		}
		for _, file := range f.oldest {
			if err := tx.BatchesInFile(file.ID, name); err != nil {
				return err
			}
		}
		return nil
	})
	return names, err
}

// compare replays the earlier state at an index, as a restore would, and records the earlier state in loss.Complete. compare also sets
// loss.LaterOffsets to the number of offsets that f.state has and the earlier state does not, which shows the operator how much a restore
// of the earlier state would lose.
func (f *lossFinder) compare(ctx context.Context, c *layout.Catalog, index uint64, loss *Loss) error {
	earlier, err := replay.Start(ctx, replay.Source{Objects: f.objects, ToIndex: index}, c, f.scratch)
	if err != nil {
		return err
	}
	loss.Complete = new(Point(earlier.Point))
	err = earlier.State.View(func(then *store.ReadTx) error {
		return f.state.View(func(now *store.ReadTx) (err error) {
			loss.LaterOffsets, err = offsetsSince(then, now)
			return err
		})
	})
	return errors.Join(err, earlier.State.Close())
}

// offsetsSince counts the undeleted offsets, over all partitions, that exist in the state now but not in the state then.
func offsetsSince(then, now *store.ReadTx) (offsets int64, _ error) {
	err := now.Topics(store.TopicID{}, func(id store.TopicID, _ *store.Topic) (bool, error) {
		return true, now.LogsOfTopic(id, -1, func(k store.LogKey, l *store.Log) (bool, error) {
			before, _, err := then.Log(k)
			offsets += l.OffsetsOutsideGaps(max(before.HighWatermark, l.LogStartOffset), l.HighWatermark)
			return true, err
		})
	})
	return offsets, err
}
