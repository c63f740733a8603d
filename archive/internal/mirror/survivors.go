package mirror

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// survivors collects what the states from a floor on need.
type survivors struct {
	*mirror
	ctx    context.Context
	before time.Time
	keys   *keySet
	// folders are those of tables whose metadata cannot be read, so that nothing shows which of their files are needed.
	folders map[string]bool
	// floor is the index of the oldest state, and newest the last one.
	floor  uint64
	newest *replay.Replayer
}

func (s *survivors) path() string { return s.dir.file(sweepFile) }

func (s *survivors) close() {
	if s.newest != nil {
		_ = s.newest.State.Close() // its file is removed
		s.newest = nil
	}
	_ = os.Remove(s.path()) // it may not exist
}

// addArchive replays all that can be restored from an index on.
func (s *survivors) addArchive(c *layout.Catalog, index uint64) (err error) {
	for _, r := range c.Ranges() {
		if r.Last < index {
			continue
		}
		s.close()
		if s.newest, err = replay.Start(s.ctx, replay.Source{Objects: s.Target, ToIndex: max(index, r.First)}, c, s.path()); err != nil {
			return err
		}
		if index > 0 && s.floor == 0 {
			s.floor = s.newest.Point.Index
		}
		refs := &references{}
		if err := s.newest.State.View(func(tx *store.ReadTx) error { return refs.all(tx, s.before, s) }); err != nil {
			return err
		}
		s.newest.Observe = func(tx *store.ReadTx) error { return refs.added(tx, s) }
		if err := s.newest.Continue(s.ctx, replay.Source{Objects: s.Target, ToIndex: r.Last}, c); err != nil {
			return err
		}
	}
	return nil
}

func (s *survivors) addObject(o object) error {
	s.keys.add(o.key)
	return nil
}

// addVersion ignores which files were seen before, because keys knows that.
func (s *survivors) addVersion(v version) error {
	tables := objectstore.WithPrefix(s.Target, tablesPrefix)
	isWhole, err := s.TableFiles(s.ctx, tables, v.table, 0, func(key string) bool { return s.keys.add(tablesPrefix + key) })
	if !isWhole {
		s.folders[v.table.Folder] = true
	}
	return err
}

// isGarbage spares all that neither a broker nor a table has written, such as a backup file or a cluster below the prefix.
func (s *survivors) isGarbage(o objectstore.Object) bool {
	path, isOfTable := strings.CutPrefix(o.Key, tablesPrefix)
	folder, _, _ := strings.Cut(path, "/")
	mayGo := ops.IsBrokerKey(o.Key) || (isOfTable && !s.folders[folder])
	return mayGo && s.floor > 0 && o.ModifiedAt.Before(s.before) && !s.keys.has(o.Key)
}
