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
	"github.com/cpnode/cpnode/internal/filecheck"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// maxNamedRanges bounds Loss.Unreadable.
const maxNamedRanges = 5

// Loss describes the objects that a state needs, and that the store lacks or has with another size.
type Loss struct {
	// At is that state.
	At      Point `json:"at"`
	Objects int64 `json:"objects"`
	Bytes   int64 `json:"bytes"`
	// SinceMs is when the oldest of them was committed.
	SinceMs int64 `json:"since"`
	// Unreadable names some offsets of the oldest, for people.
	Unreadable []string `json:"unreadable,omitempty"`
	// Complete is the newest earlier state that has all its objects, or nil if the window has none.
	Complete *Point `json:"complete,omitempty"`
	// LaterOffsets counts the offsets of all partitions that At has, and Complete does not.
	LaterOffsets int64 `json:"later_offsets"`
}

// FindLoss looks up the objects of the state that Replay has left at path. It returns nil if none is missing, and ErrOutOfWindow if the
// owner may have deleted them since the replay. It needs room for a second state beside path.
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
	scratch string       // the path for earlier states
	oldest  []store.File // the first few that are missing, by id
}

// find is FindLoss for the files with an id above after.
func (f *lossFinder) find(ctx context.Context, at Point, after uint64) (*Loss, error) {
	loss := &Loss{At: at}
	if err := f.lookUp(ctx, after, loss); err != nil || loss.Objects == 0 {
		return nil, err
	}
	// The owner puts the floor before it deletes, so this listing shows every floor that explains a missing object.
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

func (f *lossFinder) lookUp(ctx context.Context, after uint64, loss *Loss) error {
	return f.state.View(func(tx *store.ReadTx) error {
		files := func(fn func(store.File) bool) error {
			return tx.Files(after, func(file *store.File) bool { return fn(*file) })
		}
		count := min(uint64(tx.Meta().Totals.FilesUploaded), tx.Meta().LastFileID-after)
		err := filecheck.Missing(ctx, files, f.objects, count > filecheck.MaxStats, func(file store.File) {
			loss.Objects++
			loss.Bytes += file.Size
			f.oldest = append(f.oldest, file)
			slices.SortFunc(f.oldest, func(a, b store.File) int { return cmp.Compare(a.ID, b.ID) })
			f.oldest = f.oldest[:min(len(f.oldest), maxNamedRanges)]
		})
		return cmp.Or(err, ctx.Err())
	})
}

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

// compare replays the state at an index as a restore would, and notes what it lacks.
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

func offsetsSince(then, now *store.ReadTx) (offsets int64, _ error) {
	err := now.Topics(store.TopicID{}, func(id store.TopicID, _ *store.Topic) (bool, error) {
		return true, now.LogsOfTopic(id, -1, func(k store.LogKey, l *store.Log) (bool, error) {
			before, _, err := then.Log(k)
			offsets += max(0, l.HighWatermark-max(before.HighWatermark, l.LogStartOffset))
			return true, err
		})
	})
	return offsets, err
}
