package restore

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

const (
	concurrentStats = 64
	// maxStats take about five seconds on S3.
	maxStats       = 10_000
	maxMissingKeys = 10
)

// Objects reports whether the objects that a restored state refers to exist.
type Objects struct {
	Checked     bool     `json:"checked"`
	Problem     string   `json:"problem,omitempty"` // why they were not checked
	Needed      int64    `json:"needed"`
	Missing     int64    `json:"missing"`                // or of the wrong size
	MissingKeys []string `json:"missing_keys,omitempty"` // the first few
	LastWriteAt int64    `json:"last_write_at"`          // of the state, in Unix milliseconds
}

// Complete reports whether all objects were found.
func (o *Objects) Complete() bool { return o.Checked && o.Missing == 0 }

// CheckObjects looks up the objects of the state in dir. If the store could not be opened, openErr is the reason, and
// the objects are only counted.
func CheckObjects(ctx context.Context, dir string, objects objectstore.Store, openErr error) (found Objects) {
	files := func(fn func(store.File) bool) (store.Meta, error) {
		return store.ReadFiles(filepath.Join(dir, datadir.StateFile), fn)
	}
	meta, err := files(func(store.File) bool { return false })
	if err == nil && openErr == nil {
		err = found.lookUp(ctx, files, objects, meta.Totals.FilesUploaded > maxStats)
	}
	if err = errors.Join(openErr, err, ctx.Err()); err != nil {
		found.Problem = err.Error()
	}
	found.Checked, found.Needed, found.LastWriteAt = err == nil, meta.Totals.FilesUploaded, meta.LastClockMs
	return found
}

// fileScan calls fn for the files of a state, until it returns false.
type fileScan func(fn func(store.File) bool) (store.Meta, error)

// lookUp counts the missing objects. A request for each of millions would take most of the restore's time, so with useListing it asks
// only for the first that a listing lacks.
func (o *Objects) lookUp(ctx context.Context, files fileScan, objects objectstore.Store, useListing bool) (err error) {
	var unlisted map[xxh3.Uint128]int64
	if useListing {
		unlisted, err = findUnlisted(ctx, files, objects)
		if err != nil {
			return err
		}
	}
	var mu sync.Mutex
	addMissing := func(key string) {
		mu.Lock()
		defer mu.Unlock()
		o.addMissing(key)
	}
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrentStats)
	stats := 0
	_, err = files(func(f store.File) bool {
		_, isUnlisted := unlisted[xxh3.HashString128(f.ObjectKey)]
		switch {
		case f.State != store.FileUploaded || (useListing && !isUnlisted):
		case stats == maxStats:
			addMissing(f.ObjectKey)
		default:
			stats++
			group.Go(func() error {
				object, err := objects.Stat(running, f.ObjectKey)
				if errors.Is(err, objectstore.ErrNotFound) || (err == nil && object.Size != f.Size) {
					addMissing(f.ObjectKey)
					return nil
				}
				return err
			})
		}
		return running.Err() == nil
	})
	return errors.Join(err, group.Wait())
}

// findUnlisted returns the sizes of the objects that a listing lacks or shows with another size, by the hashes of their keys.
func findUnlisted(ctx context.Context, files fileScan, objects objectstore.Store) (map[xxh3.Uint128]int64, error) {
	sizes := map[xxh3.Uint128]int64{}
	_, err := files(func(f store.File) bool {
		if f.State == store.FileUploaded {
			sizes[xxh3.HashString128(f.ObjectKey)] = f.Size
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	return sizes, objects.List(ctx, "", "", func(o objectstore.Object) bool {
		if hash := xxh3.HashString128(o.Key); sizes[hash] == o.Size {
			delete(sizes, hash)
		}
		return len(sizes) > 0
	})
}

func (o *Objects) addMissing(key string) {
	o.Missing++
	o.MissingKeys = append(o.MissingKeys, key)
	slices.Sort(o.MissingKeys)
	o.MissingKeys = o.MissingKeys[:min(len(o.MissingKeys), maxMissingKeys)]
}
