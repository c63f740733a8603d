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

func readMeta(btx *bbolt.Tx) (Meta, error) {
	tx := ReadTx{kv: engine.FileTx(btx, engineBuckets)}
	err := tx.init()
	return tx.meta, err
}

func readHead(btx *bbolt.Tx) (engine.Head, error) {
	m, err := readMeta(btx)
	return engine.Head{Index: m.AppliedIndex, Term: m.AppliedTerm, Digest: m.Digest.bytes()}, err
}

// prepare makes the buckets of a new file and checks the layout of an old one.
func prepare(db *bbolt.DB) error {
	empty := false
	err := db.View(func(btx *bbolt.Tx) error {
		if empty = btx.Bucket([]byte(bucketMeta.String())) == nil; empty {
			return nil
		}
		return new(ReadTx).initKnown(btx)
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

// initKnown is init for a file that must have the buckets and the layout that
// this release knows.
func (tx *ReadTx) initKnown(btx *bbolt.Tx) error {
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
