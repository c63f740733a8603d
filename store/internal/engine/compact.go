package engine

import (
	"errors"

	"go.etcd.io/bbolt"
)

// Compact rewrites the file without its free pages and replaces it, once check has accepted the copy.
// No transaction may run meanwhile, and nothing may be buffered.
func (e *Engine) Compact(check func(path string) error) error {
	temp := InstallPath(e.path)
	if err := e.disk.remove(temp); err != nil {
		return err
	}
	var head Head
	err := e.db.View(func(btx *bbolt.Tx) (err error) {
		if head, err = e.schema.Head(btx); err != nil {
			return err
		}
		return e.copyState(btx, temp)
	})
	if err == nil {
		err = check(temp)
	}
	if err != nil {
		return errors.Join(err, e.disk.remove(temp))
	}
	e.committing.Lock()
	defer e.committing.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.replace(Record{Index: head.Index, Term: head.Term, digest: head.Digest, Part: e.Record().Part})
}

// The rows per transaction of copyState, and the minimum fill of its pages.
const (
	compactRows = 10_000
	compactFill = 0.9
)

// copyState copies all rows into a new file at path and syncs it.
func (e *Engine) copyState(from *bbolt.Tx, path string) error {
	o := BoltOptions(e.options)
	o.NoSync, o.NoGrowSync = true, true // grows by what it needs, and is synced at the end
	o.MaxSize = 0                       // the copy must hold whatever the original does
	db, err := bbolt.Open(path, 0o600, o)
	if err != nil {
		return err
	}
	for _, b := range e.schema.Buckets {
		if rows := from.Bucket([]byte(b.Name)); err == nil && rows != nil {
			err = copyBucket(rows, db, b)
		}
	}
	if err == nil {
		err = db.Sync()
	}
	return errors.Join(err, db.Close())
}

// copyBucket copies one bucket, in transactions of compactRows rows.
func copyBucket(from *bbolt.Bucket, db *bbolt.DB, b Bucket) error {
	cursor := from.Cursor()
	for key, row := cursor.First(); ; {
		err := db.Update(func(tx *bbolt.Tx) error {
			to, err := tx.CreateBucketIfNotExists([]byte(b.Name))
			if err != nil {
				return err
			}
			to.FillPercent = max(b.Fill, compactFill)
			for n := 0; key != nil && n < compactRows; n++ {
				if err := to.Put(key, row); err != nil {
					return err
				}
				key, row = cursor.Next()
			}
			return nil
		})
		if err != nil || key == nil {
			return err
		}
	}
}
