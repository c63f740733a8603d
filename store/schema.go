package store

import (
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// schema is all that the engine knows about the tables.
var schema = &engine.Schema{Version: SchemaVersion, Buckets: engineBuckets, Prepare: prepare, Head: readHead, Verify: verifyFile}

var engineBuckets = func() (all []engine.Bucket) {
	for _, b := range bucketTable {
		all = append(all, engine.Bucket{Name: b.name, Fill: b.fill})
	}
	return all
}()

// This fails to compile when there are more buckets than the engine supports.
const _ = uint(engine.MaxBuckets - bucketCount)

// readMeta reads the meta row directly from the file, ignoring buffered transactions.
func readMeta(btx *bbolt.Tx) (Meta, error) {
	tx := ReadTx{kv: engine.FileTx(btx, engineBuckets)}
	err := tx.init()
	return tx.meta, err
}

// readHead returns the index, term and digest by which the engine identifies the state in a file.
func readHead(btx *bbolt.Tx) (engine.Head, error) {
	m, err := readMeta(btx)
	return engine.Head{Index: m.AppliedIndex, Term: m.AppliedTerm, Digest: m.Digest.bytes()}, err
}

// prepare creates the buckets and the meta row of a new file, or verifies the layout of an existing one.
func prepare(db *bbolt.DB) error {
	empty := false
	err := db.View(func(btx *bbolt.Tx) error {
		empty = btx.Bucket([]byte(bucketMeta.String())) == nil
		if empty {
			return nil
		}
		return new(ReadTx).initFromFile(btx)
	})
	if err != nil || !empty {
		return err
	}
	return db.Update(func(btx *bbolt.Tx) error {
		for b, t := range bucketTable {
			if t.late {
				continue
			}
			if _, err := btx.CreateBucket([]byte(bucket(b).String())); err != nil {
				return err
			}
		}
		meta := appendMeta(nil, &Meta{SchemaVersion: SchemaVersion, FeatureLevel: 1})
		return btx.Bucket([]byte(bucketMeta.String())).Put(metaKey, engine.SealRow(metaKey, meta))
	})
}

// initFromFile initializes tx to read directly from a bbolt transaction. It fails unless the file has the buckets and
// the schema version of this release.
func (tx *ReadTx) initFromFile(btx *bbolt.Tx) error {
	for b := range bucket(bucketCount) {
		if btx.Bucket([]byte(b.String())) == nil && !bucketTable[b].late {
			return fmt.Errorf("%w: bucket %s is missing", ErrCorrupt, b)
		}
	}
	tx.kv = engine.FileTx(btx, engineBuckets)
	if err := tx.init(); err != nil {
		return err
	}
	if tx.meta.SchemaVersion != SchemaVersion {
		return fmt.Errorf("%w: version %d, this release reads %d", ErrSchema, tx.meta.SchemaVersion, SchemaVersion)
	}
	return nil
}
