// Package filecheck finds the files of a state whose objects are missing, or have another size.
package filecheck

import (
	"context"
	"errors"
	"sync"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

const (
	concurrentStats = 64
	// MaxStats bounds the objects that are looked up one by one. So many take about five seconds on S3.
	MaxStats = 10_000
)

// Scan calls fn for files, until it returns false.
type Scan func(fn func(store.File) bool) error

// Missing calls found, never concurrently, for each uploaded file without its object. A request for each of millions would take most
// of a restore's time, so with useListing it asks only for the first that a listing lacks.
func Missing(ctx context.Context, files Scan, objects objectstore.Store, useListing bool, found func(store.File)) (err error) {
	var unlisted map[xxh3.Uint128]int64
	if useListing {
		unlisted, err = findUnlisted(ctx, files, objects)
		if err != nil {
			return err
		}
	}
	var mu sync.Mutex
	addMissing := func(f store.File) {
		mu.Lock()
		defer mu.Unlock()
		found(f)
	}
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrentStats)
	stats := 0
	err = files(func(f store.File) bool {
		_, isUnlisted := unlisted[xxh3.HashString128(f.ObjectKey)]
		switch {
		case f.State != store.FileUploaded || (useListing && !isUnlisted):
		case stats == MaxStats:
			addMissing(f)
		default:
			stats++
			group.Go(func() error {
				object, err := objects.Stat(running, f.ObjectKey)
				if errors.Is(err, objectstore.ErrNotFound) || (err == nil && object.Size != f.Size) {
					addMissing(f)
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
func findUnlisted(ctx context.Context, files Scan, objects objectstore.Store) (map[xxh3.Uint128]int64, error) {
	sizes := map[xxh3.Uint128]int64{}
	err := files(func(f store.File) bool {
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
