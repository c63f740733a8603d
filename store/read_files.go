package store

import (
	"errors"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// ReadFiles reads only the table files of a state file, under the same conditions as Dump. It calls fn for each file in
// order of id until fn returns false, and returns the meta row.
func ReadFiles(path string, fn func(File) bool) (meta Meta, err error) {
	err = viewFile(path, func(tx *ReadTx) error {
		meta = tx.meta
		return tx.Files(0, func(f *File) bool { return fn(*f) })
	})
	return meta, err
}

// viewFile is like Store.View, for a state file that no process has open for writing.
func viewFile(path string, fn func(*ReadTx) error) error {
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: engine.DefaultLockTimeout})
	if err != nil {
		return err
	}
	err = db.View(func(btx *bbolt.Tx) error {
		var tx ReadTx
		if err := tx.initFromFile(btx); err != nil {
			return err
		}
		return fn(&tx)
	})
	return errors.Join(err, db.Close())
}
