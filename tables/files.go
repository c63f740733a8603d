package tables

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/longlock"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// EachSizedFile calls visit with the object key and the size of each file that is reachable from a table's current metadata. The size is 0
// for a metadata file or a manifest list, because their sizes are not recorded. objects is the store that holds the tables. EachSizedFile
// skips the files that were written for versions up to after, and does not descend into a file for which visit returns false. The result
// is false if a metadata file, manifest list or manifest is missing or corrupt.
func EachSizedFile(
	ctx context.Context, objects objectstore.Store, t *store.Table, after int64, visit func(key string, size int64) bool,
) (bool, error) {
	damage, err := eachFile(ctx, iceberg.NewFolder(objects, "", t.Folder), t.Metadata, func(path string, size int64) bool {
		origin, isOwn := iceberg.OriginOf(path)
		isNew := !isOwn || origin.Version > after
		return isNew && visit(t.Folder+"/"+path, size)
	})
	return damage == nil, err
}

// CheckFile returns an error if the content of a table's file is corrupt. Files from releases before 0.7.0 have no checksum, except in
// Parquet pages and compressed metadata. For such files, CheckFile verifies only that the content can be decoded.
func CheckFile(key string, content []byte) error { return iceberg.CheckFile(key, content) }

// concurrentLists limits the manifest lists of one table that are read concurrently, and also the manifests of each list.
const concurrentLists = 4

// fileWalk visits the files of one version of a table.
type fileWalk struct {
	folder *iceberg.Folder

	mu     longlock.Mutex // fn may block, for example while the mirror waits for a download slot
	fn     func(path string, size int64) bool
	damage error // the first missing or corrupt file
}

// eachFile calls visit for a metadata file, and for the manifest lists, manifests and data files of all its snapshots. The calls are never
// concurrent. eachFile descends into a file only if visit returns true. The walk continues after a missing or corrupt file, and the error
// for the first such file is returned as damage, separately from other errors.
func eachFile(ctx context.Context, folder *iceberg.Folder, path string, visit func(path string, size int64) bool) (damage, _ error) {
	w := &fileWalk{folder: folder, fn: visit}
	if !w.visit(path, 0) {
		return nil, nil
	}
	metadata, repaired, err := folder.ReadMetadata(ctx, path)
	if err != nil {
		err = w.keepDamage(err)
		return w.damage, err
	}
	if repaired != nil { // metadata rebuilt from the manifest list omits earlier snapshots, which later versions may still have
		w.damage = repaired
	}
	lists, ctx := errgroup.WithContext(ctx)
	lists.SetLimit(concurrentLists)
	for i := range metadata.Snapshots {
		if s := &metadata.Snapshots[i]; w.visit(folder.ListPath(s), 0) {
			lists.Go(func() error { return w.readList(ctx, s) })
		}
	}
	if err := lists.Wait(); err != nil {
		return nil, err
	}
	return w.damage, nil
}

func (w *fileWalk) visit(path string, size int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fn(path, size)
}

// keepDamage records the first error about a missing or corrupt file. The result is nil for such errors, and any other error unchanged.
func (w *fileWalk) keepDamage(err error) error {
	if !isDamage(err) {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.damage = cmp.Or(w.damage, err)
	return nil
}

// readList reads a snapshot's manifest list, and visits each manifest and the files that the manifest lists.
func (w *fileWalk) readList(ctx context.Context, s *iceberg.Snapshot) error {
	manifests, err := w.folder.ReadList(ctx, s)
	if err != nil {
		return w.keepDamage(err)
	}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(concurrentLists)
	for _, m := range manifests {
		if !w.visit(w.folder.PathOf(&m), m.Bytes) {
			continue
		}
		reads.Go(func() error {
			entries, err := w.folder.ReadManifest(ctx, &m)
			for _, e := range entries {
				w.visit(e.File.Path, e.File.Bytes)
			}
			return w.keepDamage(err)
		})
	}
	return reads.Wait()
}
