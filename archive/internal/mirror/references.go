package mirror

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/store"
)

// object is one that a state refers to.
type object struct {
	key  string
	size int64
	// isHeld means that only a backup needs it. The source may delete it at any time, since a hold can be released.
	isHeld bool
}

// identity has the size too, so that a copy of another size counts as missing. The sizes of a table's files are not known.
func (o object) identity() string {
	if strings.HasPrefix(o.key, tablesPrefix) {
		return o.key
	}
	return o.key + " " + strconv.FormatInt(o.size, 10)
}

// version is that of a table. The files that were written for the versions up to after have been seen before.
type version struct {
	table *store.Table
	after int64
}

// collector is told what a state refers to.
type collector interface {
	addObject(object) error
	addVersion(version) error
}

// references follows a state as it advances, and finds what it newly refers to.
type references struct {
	lastFileID uint64
	tables     map[store.TableID]*store.Table
}

// skipAll makes added ignore what the state has now.
func (r *references) skipAll(tx *store.ReadTx) error {
	r.lastFileID = tx.Meta().LastFileID
	return r.eachNewVersion(tx, func(version) error { return nil })
}

// all finds what the state needs, and what its holds keep at a time.
func (r *references) all(tx *store.ReadTx, now time.Time, c collector) error {
	holds, err := tx.Holds()
	if err != nil {
		return err
	}
	err = r.eachNewFile(tx, func(f *store.File) error {
		isHeld := f.State == store.FileDeleting
		if isHeld && holds.Until(f.MarkedForDeletionAt) <= now.UnixMilli() {
			return nil
		}
		return c.addObject(object{f.ObjectKey, f.Size, isHeld})
	})
	if err != nil {
		return err
	}
	return r.eachNewVersion(tx, c.addVersion)
}

// added finds what any state since the last call has needed. That includes the files which are marked for deletion by now.
func (r *references) added(tx *store.ReadTx, c collector) error {
	if err := r.eachNewFile(tx, func(f *store.File) error { return c.addObject(object{key: f.ObjectKey, size: f.Size}) }); err != nil {
		return err
	}
	return r.eachNewVersion(tx, c.addVersion)
}

// eachNewFile leaves out inline records, which have no object.
func (r *references) eachNewFile(tx *store.ReadTx, visit func(*store.File) error) error {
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

// eachNewVersion includes the tables in the trash.
func (r *references) eachNewVersion(tx *store.ReadTx, visit func(version) error) error {
	before := r.tables
	r.tables = map[store.TableID]*store.Table{}
	return tx.Tables(store.TableID{}, func(id store.TableID, t *store.Table) (bool, error) {
		r.tables[id] = t
		earlier := cmp.Or(before[id], &store.Table{})
		if t.Metadata == earlier.Metadata || t.Purging() {
			return true, nil
		}
		if t.Mark.Index != earlier.Mark.Index { // it may have gone back, to files that its last version did not reach
			return true, visit(version{t, 0})
		}
		return true, visit(version{t, earlier.Version})
	})
}
