// Package walk finds the objects that a state needs in the object store, and checks that the objects exist and are intact. The mirror and
// its sweep, archive verification, restores, repairs and the scrub all use this package.
//
// A state is the cluster's metadata at one index of the Raft log. A [Need] is an object that a state refers to: either a data object, which
// holds record batches, or a file of an Iceberg table. A [Place] is the set of stores holding the needed objects. A file is the state's
// entry for a data object, except in the term table file.
//
// [References] reads the data objects and table versions from a state. A [Walk] expands these into a Need for each data object and each
// table file. [Examine] checks the needs against a store, with a [Listing], with individual look-ups, or by downloading them.
//
// [Diagnose] tells an unreadable object from an outage of the store. It compares the suspect, an object whose download has failed, with a
// witness, a similar object that can be read. The suspect is unreadable only if it keeps failing while reads of the witness succeed. A
// probe is a small ranged read in the comparison. An unreadable object is either corrupt in the store or inaccessible. An inaccessible
// object may be intact, but is archived, has an unavailable encryption key, or is denied.
package walk

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// TablesPrefix is the prefix of the table files in a cluster without table.store.url, and in every mirror's copy.
const TablesPrefix = ops.ArchivePrefix + "tables/"

// concurrentTables is the number of table versions that are read concurrently. Each version takes several sequential round trips.
const concurrentTables = 64

// Need is a data object or a table file that a state refers to.
type Need struct {
	// Key is the object's key. For a table file, Key begins with TablesPrefix, whichever store holds the file.
	Key string
	// Size is the expected size in bytes, or 0 if the state does not record the size.
	Size int64
	// FileID is set for a data object, and Table for a table file.
	FileID uint64
	Table  *store.Table
	// IsHeld means that only a backup needs the object. The cluster may delete the object at any time, because a hold can be released.
	IsHeld bool
}

// ListsFiles reports whether the need is a table's metadata file, manifest list or manifest, as opposed to a Parquet or Puffin file. These
// files list the table's other files, so a walk cannot find those other files while such a file is unreadable.
func (n Need) ListsFiles() bool {
	hasRows := strings.HasSuffix(n.Key, ".parquet") || strings.HasSuffix(n.Key, ".puffin")
	return strings.HasPrefix(n.Key, TablesPrefix) && !hasRows
}

// Tables holds functions of package tables. The functions are passed in because not every user of this package links package tables.
type Tables struct {
	EachFile func(
		_ context.Context, _ objectstore.Store, _ *store.Table, after int64, visit func(key string, size int64) bool,
	) (bool, error)
	// CheckFile verifies the content of a table file. It may be nil.
	CheckFile func(key string, content []byte) error
}

// Place identifies the stores that hold the data objects and tables of a cluster, or of a mirror's copy.
type Place struct {
	Objects objectstore.Store
	// OwnTables is the store of table.store.url, or nil.
	OwnTables objectstore.Store
	// AcceptsAnyWitness lets Read report an object as unreadable even if all data objects fail, provided that any other object can be read.
	// A failed disk produces this pattern. A repair needs the verdict, and a wrong verdict only makes the repair upload the same bytes
	// again. A mirror must not set this field, because the mirror would then publish states without their objects during a partial outage.
	AcceptsAnyWitness bool
}

// Tables returns the store that holds the tables, with one directory for each table.
func (p Place) Tables() objectstore.Store {
	if p.OwnTables != nil {
		return p.OwnTables
	}
	return objectstore.WithPrefix(p.Objects, TablesPrefix)
}

// Locate returns the store that holds a needed object, and the object's key in that store.
func (p Place) Locate(n Need) (objectstore.Store, string) {
	if key, isOfTable := strings.CutPrefix(n.Key, TablesPrefix); isOfTable && p.OwnTables != nil {
		return p.OwnTables, key
	}
	return p.Objects, n.Key
}

// Walk is a Collector that reads table metadata in parallel, and calls a visit function once for each need.
type Walk struct {
	// Seen contains the keys of the visited table files.
	Seen *Listing
	// Unreadable may contain the keys of table files that are already known to be unreadable. The walk visits these files, but does not
	// download them, because a download that hangs takes over half a minute to diagnose. Set the field before the first AddVersion.
	Unreadable map[string]bool

	ctx    context.Context
	group  *errgroup.Group
	tables Tables
	from   objectstore.Store
	visit  func(Need)

	mu      sync.Mutex
	partial []Version
}

// New returns a Walk that reads table metadata from the given place. The Walk calls visit concurrently.
func New(ctx context.Context, tables Tables, from Place, visit func(Need)) *Walk {
	w := &Walk{Seen: NewListing(), tables: tables, from: from.Tables(), visit: visit}
	w.group, w.ctx = errgroup.WithContext(ctx)
	w.group.SetLimit(concurrentTables)
	return w
}

// AddObject implements Collector. If AddObject returns an error, Wait returns the underlying cause.
func (w *Walk) AddObject(n Need) error {
	w.visit(n)
	return w.ctx.Err()
}

// AddVersion implements Collector. The files of the table version are visited in the background, except files that the walk has already
// seen. If a metadata file, manifest list or manifest is missing, corrupt or unreadable, the version is recorded as partial, which Wait
// reports.
func (w *Walk) AddVersion(v Version) error {
	w.group.Go(func() error {
		objects := watchedStore{w.from, w.Unreadable}
		isWhole, err := w.tables.EachFile(w.ctx, objects, v.Table, v.After, func(key string, size int64) bool {
			n := Need{Key: TablesPrefix + key, Size: size, Table: v.Table}
			isNew := w.Seen.Add(objectstore.Object{Key: n.Key})
			if isNew {
				w.visit(n)
			}
			return isNew
		})
		// If only that one file is unreadable, the version is partial. Any other error, such as an outage of the store, ends the walk.
		if failed, hasKey := errors.AsType[downloadError](err); hasKey && IsUnreadable(w.ctx, w.from, failed.key, err) {
			isWhole = false
		} else if err != nil {
			return fmt.Errorf("read table %s in %s: %w", v.Table.Name, v.Table.Location, err)
		}
		if !isWhole {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.partial = append(w.partial, v)
		}
		return nil
	})
	return w.ctx.Err()
}

// Wait waits for the walk to finish. The result lists the table versions walked only in part, because a metadata file, manifest list or
// manifest could not be read.
func (w *Walk) Wait() (partial []Version, _ error) {
	err := w.group.Wait()
	return w.partial, err
}
