package walk

import (
	"cmp"
	"time"

	"github.com/cpnode/cpnode/store"
)

// Version identifies the current version of a table, for a walk. The walk may skip the files written for versions up to After, which the
// caller has already seen.
type Version struct {
	Table *store.Table
	After int64
}

// Collector receives the objects and table versions that a state refers to.
type Collector interface {
	AddObject(Need) error
	AddVersion(Version) error
}

// References tracks a state as log entries are applied, and finds the objects and table versions added since the previous call.
type References struct {
	lastFileID uint64
	tables     map[store.TableID]*store.Table
}

// SkipAll marks everything in the current state as seen, so that Added reports only later additions.
func (r *References) SkipAll(tx *store.ReadTx) error {
	r.lastFileID = tx.Meta().LastFileID
	// The visit does nothing, but the call remembers each table's current version.
	return r.eachNewVersion(tx, func(Version) error { return nil })
}

// All passes to c the objects and table versions that the state needs, and the objects that backup holds still keep at the time now.
func (r *References) All(tx *store.ReadTx, now time.Time, c Collector) error {
	holds, err := tx.Holds()
	if err != nil {
		return err
	}
	err = r.eachNewFile(tx, func(f *store.File) error {
		// A file marked for deletion is needed only while protected by a hold, which keeps a backup's objects until a given time.
		isHeld := f.State == store.FileDeleting
		if isHeld && holds.Until(f) <= now.UnixMilli() {
			return nil
		}
		return c.AddObject(Need{Key: f.ObjectKey, Size: f.Size, FileID: f.ID, IsHeld: isHeld})
	})
	if err != nil {
		return err
	}
	return r.eachNewVersion(tx, c.AddVersion)
}

// Added passes to c the objects and table versions added since the previous call. Files already marked for deletion are included, because
// an intermediate state needed the files.
func (r *References) Added(tx *store.ReadTx, c Collector) error {
	err := r.eachNewFile(tx, func(f *store.File) error { return c.AddObject(Need{Key: f.ObjectKey, Size: f.Size, FileID: f.ID}) })
	if err != nil {
		return err
	}
	return r.eachNewVersion(tx, c.AddVersion)
}

// eachNewFile visits the files added since the previous call, including files marked for deletion. Inline records, which are stored in the
// state and have no object, are skipped.
func (r *References) eachNewFile(tx *store.ReadTx, visit func(*store.File) error) error {
	var failure error
	err := tx.Files(r.lastFileID, func(f *store.File) bool {
		if f.State == store.FileUploaded || f.State == store.FileDeleting {
			failure = visit(f)
		}
		return failure == nil
	})
	r.lastFileID = tx.Meta().LastFileID
	return cmp.Or(err, failure)
}

// eachNewVersion visits the tables whose metadata has changed since the previous call, including tables in the trash, but not tables being
// purged. Version.After is the version that the previous call saw.
func (r *References) eachNewVersion(tx *store.ReadTx, visit func(Version) error) error {
	before := r.tables
	r.tables = map[store.TableID]*store.Table{}
	return tx.Tables(store.TableID{}, func(id store.TableID, t *store.Table) (bool, error) {
		r.tables[id] = t
		earlier := cmp.Or(before[id], &store.Table{})
		if t.Metadata == earlier.Metadata || t.Purging() {
			return true, nil
		}
		if t.Mark.Index != earlier.Mark.Index { // a rollback changes the mark, and may bring back files that the previous version omits
			return true, visit(Version{t, 0})
		}
		return true, visit(Version{t, earlier.Version})
	})
}
