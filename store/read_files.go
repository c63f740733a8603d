package store

import (
	"errors"

	"go.etcd.io/bbolt"
)

// ReadFiles is Dump for the files alone: it calls fn for each, by id, until it returns false, and
// returns the meta row.
func ReadFiles(path string, fn func(File) bool) (meta Meta, err error) {
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: defaultLockTimeout})
	if err != nil {
		return meta, err
	}
	err = db.View(func(btx *bbolt.Tx) (err error) {
		if meta, err = layoutOf(btx); err != nil {
			return err
		}
		rows := btx.Bucket([]byte(bucketFiles.String())).Cursor()
		for key, sealed := rows.First(); key != nil; key, sealed = rows.Next() {
			payload, err := openRow(bucketFiles, key, sealed)
			if err != nil {
				return err
			}
			if f, err := decodeFile(key, payload); err != nil || !fn(f) {
				return err
			}
		}
		return nil
	})
	return meta, errors.Join(err, db.Close())
}
