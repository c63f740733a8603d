package tables

import (
	"cmp"
	"context"
	"errors"

	"github.com/zeebo/xxh3"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// sweep deletes the files that were written for a version up to a table's mark, unless the marked version references the files. No later
// version can reference such a file, because a commit adds only files that were written for the commit. This one rule removes both the
// files that maintenance has replaced, and the files of a broker that died or lost a race.
type sweep struct {
	folder    *iceberg.Folder
	table     *store.Table
	clusterID string
	inherits  bool

	needed          map[uint64]bool // keyed by the hash of the path; a collision only keeps an unneeded file
	deleted         int64
	keptForeignFile bool // an unneeded file was kept because another cluster wrote it
}

// run collects the files that the marked version references, then lists the table's directory, and deletes the unreferenced files (see
// isGarbage) in batches.
func (s *sweep) run(ctx context.Context) error {
	const batch = 1000
	s.needed = map[uint64]bool{}
	// A table that is being purged has left the trash, and needs no files.
	if !s.table.Purging() {
		if damage, err := eachFile(ctx, s.folder, s.table.Mark.Metadata, s.need); damage != nil || err != nil {
			return cmp.Or(err, damage)
		}
	}
	var garbage []string
	var failure error
	listed := 0
	err := s.folder.List(ctx, func(o objectstore.Object) bool {
		listed++
		if s.isGarbage(o.Key) {
			garbage = append(garbage, o.Key)
		}
		if len(garbage) == batch {
			failure = s.delete(ctx, garbage)
			garbage = nil
		}
		return failure == nil
	})
	if err := cmp.Or(err, failure); err != nil {
		return err
	}
	// The table has commits, but they are in another location. Fail, so that the mark does not move past files that still exist.
	if listed == 0 && s.table.Version > 0 && s.table.Location != s.folder.URL {
		return errors.New("the table's directory is empty")
	}
	return s.delete(ctx, garbage)
}

// isGarbage reports whether a file is unneeded and may be deleted by this cluster. A file is unneeded if cpnode wrote it for a version up
// to the mark, and the marked version does not reference the file. isGarbage sets s.keptForeignFile if the file is unneeded but belongs to
// another cluster. s.inherits allows deleting the files of an earlier cluster from which this cluster was restored.
func (s *sweep) isGarbage(path string) bool {
	origin, isOwn := iceberg.OriginOf(path)
	isPast := origin.Version <= s.table.Mark.Version || s.isAfterRestorePoint(origin)
	isUnneeded := isOwn && isPast && !s.needed[xxh3.HashString(path)]
	mayDelete := origin.ClusterID == s.clusterID || s.inherits
	if isUnneeded && !mayDelete {
		s.keptForeignFile = true
	}
	return isUnneeded && mayDelete
}

// isAfterRestorePoint reports whether an earlier cluster wrote a file after the point to which this cluster was restored. Such a file needs
// a separate rule, because an idle table might never reach the file's version.
func (s *sweep) isAfterRestorePoint(file iceberg.Origin) bool {
	marked, _ := iceberg.OriginOf(s.table.Mark.Metadata)
	return marked.ClusterID == s.clusterID && file.ClusterID != s.clusterID && file.Time.Before(marked.Time)
}

// delete deletes files from the table's directory, and counts them.
func (s *sweep) delete(ctx context.Context, paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	if err := s.folder.Delete(ctx, paths); err != nil {
		return err
	}
	s.deleted += int64(len(paths))
	return nil
}

// need marks a path as referenced, and reports whether the path was not marked before. eachFile descends only into new paths, so a manifest
// that several snapshots share is read once.
func (s *sweep) need(path string, _ int64) bool {
	hash := xxh3.HashString(path)
	isNew := !s.needed[hash]
	s.needed[hash] = true
	return isNew
}
