package tables

import (
	"cmp"
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/longlock"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// EachFile calls visit with the key of each file that the current metadata of a table reaches, in a store of tables. It leaves out the
// files that were written for the versions up to after, and those that are listed by a file for which visit has returned false. It reports
// false if a file that lists others is lost or damaged.
func EachFile(ctx context.Context, objects objectstore.Store, t *store.Table, after int64, visit func(key string) bool) (bool, error) {
	return EachSizedFile(ctx, objects, t, after, func(key string, _ int64) bool { return visit(key) })
}

// EachSizedFile is EachFile with the size of each file. That is 0 for a metadata file and a manifest list, whose sizes nothing records.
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

// CheckFile returns an error unless the content of a table's file is what was written. Files of releases before 0.7.0 have no checksum of
// their own, apart from the pages of Parquet and compressed metadata. Of those it checks only that they decode.
func CheckFile(key string, content []byte) error { return iceberg.CheckFile(key, content) }

// concurrentLists is how many manifest lists of one table are read at a time, and how many manifests of each.
const concurrentLists = 4

// fileWalk visits the files of one version of a table.
type fileWalk struct {
	folder *iceberg.Folder

	mu     longlock.Mutex // fn may wait, as the mirror's does for a free download
	fn     func(path string, size int64) bool
	damage error // the first
}

// eachFile calls visit, never concurrently, for a metadata file, and for the manifest lists, manifests and data files of all its
// snapshots. It reads only those for which visit returns true. It goes on after a file that is lost or damaged, and returns the first.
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
	if repaired != nil { // the copy lacks the earlier snapshots, which later versions may have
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

// keepDamage returns any error that is no damage.
func (w *fileWalk) keepDamage(err error) error {
	if !isDamage(err) {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.damage = cmp.Or(w.damage, err)
	return nil
}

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
