package mirror

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// survivors collects the keys that a sweep must keep: the objects that any state from the new floor on needs.
type survivors struct {
	*sweeper
	before time.Time
	keys   *walk.Listing
	// folders holds the directories of tables whose metadata cannot be read. Any file there may be needed.
	folders map[string]bool
	// floor is the index of the oldest kept state, and newest is the last replayed state.
	floor  uint64
	newest *replay.Replayer
}

func (s *survivors) path() string { return s.dir.file(sweepFile) }

// close closes the last replayed state, and deletes the state's file.
func (s *survivors) close() {
	if s.newest != nil {
		_ = s.newest.State.Close() // the file is deleted next
		s.newest = nil
	}
	_ = os.Remove(s.path()) // it may not exist
}

// collect replays every restorable state, starting at index in the first archive, and records the keys needed by those states. collect also
// records in s.folders the directories of the tables whose metadata could not be read completely, so that the sweep keeps all their files.
func (s *survivors) collect(ctx context.Context, archives []*layout.Catalog, index uint64) (err error) {
	w := walk.New(ctx, s.tables, walk.Place{Objects: s.Target}, func(n walk.Need) { s.keys.Add(objectstore.Object{Key: n.Key}) })
	for i := 0; i < len(archives) && err == nil; i++ {
		err = s.addArchive(ctx, archives[i], index, wholeVersions{w})
		index = 0
	}
	partial, failure := w.Wait()
	for _, v := range partial {
		s.folders[v.Table.Folder] = true
	}
	return cmp.Or(failure, err)
}

// wholeVersions is a walk.Collector that walks all files of each table version, ignoring Version.After. Files written before the floor
// have not been seen, and the walk itself skips duplicates.
type wholeVersions struct{ *walk.Walk }

func (w wholeVersions) AddVersion(v walk.Version) error {
	return w.Walk.AddVersion(walk.Version{Table: v.Table})
}

// addArchive replays the restorable ranges of one archive from index on, and passes the objects and table versions that those states need
// to the collector.
func (s *survivors) addArchive(ctx context.Context, c *layout.Catalog, index uint64, needs walk.Collector) (err error) {
	for _, r := range c.Ranges() {
		if r.Last < index {
			continue
		}
		s.close()
		first := max(index, r.First)
		if s.newest, err = replay.Start(ctx, replay.Source{Objects: s.Target, ToIndex: first}, c, s.path()); err != nil {
			return err
		}
		// A replay falls back from a corrupt base to an older base. The sweep must not delete that older base and keep the corrupt base.
		if base, _ := c.NewestBase(func(b layout.Base) bool { return b.Index <= first }); base.Index > s.newest.Point.BaseIndex {
			return fmt.Errorf("%s %w", c.At.Base(base), layout.ErrDamaged)
		}
		// The first kept state becomes the copy's new floor. An index of 0 means that this archive gets no new floor.
		if index > 0 && s.floor == 0 {
			s.floor = s.newest.Point.Index
		}
		refs := &walk.References{}
		if err := s.newest.State.View(func(tx *store.ReadTx) error { return refs.All(tx, s.before, needs) }); err != nil {
			return err
		}
		s.newest.Observe = func(tx *store.ReadTx) error { return refs.Added(tx, needs) }
		if err := s.newest.Continue(ctx, replay.Source{Objects: s.Target, ToIndex: r.Last}, c); err != nil {
			return err
		}
	}
	return nil
}

// isSuspect reports whether n is a metadata file, manifest list or manifest of a table whose metadata could not be read completely. Such a
// file may be corrupt, so the sweep verifies the file, and copies the file again if necessary.
func (s *survivors) isSuspect(n walk.Need) bool { return n.ListsFiles() && s.folders[n.Table.Folder] }

// isGarbage reports whether the sweep may delete an object: the object is older than s.before, and is not needed by any kept state.
// s.before is the start of the window to keep. Objects that no broker, table or mirror wrote, such as a backup file or a cluster nested
// under the prefix, are never garbage.
func (s *survivors) isGarbage(o objectstore.Object) bool {
	path, isOfTable := strings.CutPrefix(o.Key, walk.TablesPrefix)
	folder, _, _ := strings.Cut(path, "/")
	// s.folders holds the tables whose metadata is unreadable, so any of their files may be needed.
	isOfKnownTable := isOfTable && !s.folders[folder]
	mayGo := ops.IsBrokerKey(o.Key) || isOfKnownTable || strings.HasPrefix(o.Key, layout.DatedNotesPrefix)
	// A floor of 0 means that no state has left the window yet.
	isOld := s.floor > 0 && o.ModifiedAt.Before(s.before)
	_, isNeeded := s.keys.Find(o.Key)
	return mayGo && isOld && !isNeeded
}
