package tables

import (
	"context"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// EachFile calls visit with the key of each file that the current metadata of a table reaches, in a store of tables. It leaves out the
// files that were written for the versions up to after, and those that are listed by a file for which visit has returned false. It reports
// false if a file that lists others is lost or damaged.
func EachFile(ctx context.Context, objects objectstore.Store, t *store.Table, after int64, visit func(key string) bool) (bool, error) {
	damage, err := eachFile(ctx, iceberg.NewFolder(objects, "", t.Folder), t.Metadata, func(path string) bool {
		origin, isOwn := iceberg.OriginOf(path)
		return (!isOwn || origin.Version > after) && visit(t.Folder+"/"+path)
	})
	return damage == nil, err
}

// eachFile calls visit for a metadata file, and for the manifest lists, manifests and data files of all its snapshots. It reads only
// those for which visit returns true. It goes on after a file that is lost or damaged, and returns the first.
func eachFile(ctx context.Context, folder *iceberg.Folder, path string, visit func(path string) bool) (damage, _ error) {
	if !visit(path) {
		return nil, nil
	}
	// keep returns any error that is no damage.
	keep := func(err error) error {
		if !isDamage(err) {
			return err
		}
		if damage == nil {
			damage = err
		}
		return nil
	}
	metadata, repaired, err := folder.ReadMetadata(ctx, path)
	if err != nil {
		err = keep(err)
		return damage, err
	}
	if repaired != nil { // the copy lacks the earlier snapshots, which later versions may have
		damage = repaired
	}
	for i := range metadata.Snapshots {
		if err := eachOfSnapshot(ctx, folder, &metadata.Snapshots[i], visit, keep); err != nil {
			return nil, err
		}
	}
	return damage, nil
}

func eachOfSnapshot(ctx context.Context, f *iceberg.Folder, s *iceberg.Snapshot, visit func(string) bool, keep func(error) error) error {
	if !visit(f.ListPath(s)) {
		return nil
	}
	manifests, err := f.ReadList(ctx, s)
	if err != nil {
		return keep(err)
	}
	for i := range manifests {
		if !visit(f.PathOf(&manifests[i])) {
			continue
		}
		entries, err := f.ReadManifest(ctx, &manifests[i])
		if err := keep(err); err != nil {
			return err
		}
		for _, e := range entries {
			visit(e.File.Path)
		}
	}
	return nil
}
