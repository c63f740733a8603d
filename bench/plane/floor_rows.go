package plane

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
)

// bareRows is the bbolt baseline: one 60-byte row per batch, keyed by partition and offset, in its own file.
type bareRows struct {
	db         *bbolt.DB
	partitions int
	rows       int // of each partition
}

const (
	bareValueBytes = 60
	bareKeyBytes   = 12
	bareLoadStep   = 20_000 // rows a transaction while loading
)

var bareBucket = []byte("batches")

// bareOptions are those of the state file and of the raft log.
func bareOptions() *bbolt.Options {
	o := *bbolt.DefaultOptions
	o.NoFreelistSync, o.FreelistType, o.InitialMmapSize = true, bbolt.FreelistMapType, 1<<30
	return &o
}

// withBolt calls fn with a bbolt file, which is closed after.
func (t *trial) withBolt(path string, fn func(*bbolt.DB)) {
	if db := try(t, func() (*bbolt.DB, error) { return bbolt.Open(path, 0o600, bareOptions()) }); db != nil {
		fn(db)
		t.check(db.Close())
	}
}

// withBareRows calls fn with a temporary file of the given rows per partition.
func (t *trial) withBareRows(partitions, rows int, fn func(*bareRows)) {
	path := filepath.Join(t.dir, "rows.db")
	t.withBolt(path, func(db *bbolt.DB) {
		if b := (&bareRows{db, partitions, rows}); t.check(b.load()) {
			fn(b)
		}
	})
	t.check(os.RemoveAll(path))
}

func appendBareKey(k []byte, partition, offset int) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(k[:0], uint32(partition)), uint64(offset))
}

// load writes the rows in the order of commits: offset by offset over all partitions.
func (b *bareRows) load() error {
	b.db.NoSync = true
	total := b.partitions * b.rows
	for from := 0; from < total; from += bareLoadStep {
		if err := b.put(from, min(from+bareLoadStep, total)); err != nil {
			return err
		}
	}
	b.db.NoSync = false
	return b.db.Sync()
}

// put writes a range of those rows in one transaction.
func (b *bareRows) put(from, to int) error {
	value := make([]byte, bareValueBytes)
	return b.db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucketIfNotExists(bareBucket)
		for i := from; i < to && err == nil; i++ {
			err = bucket.Put(appendBareKey(nil, i%b.partitions, i/b.partitions), value)
		}
		return err
	})
}

// read gets consecutive rows by key, from a random offset in each of several random partitions.
func (b *bareRows) read(partitions, rows int) error {
	return b.db.View(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket(bareBucket)
		var key [bareKeyBytes]byte
		for range partitions {
			partition, first := rand.IntN(b.partitions), rand.IntN(max(1, b.rows-rows))
			for i := range rows {
				if err := takeBare(bucket.Get(appendBareKey(key[:], partition, first+i))); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// scan reads the rows that read gets, by one seek in each partition.
func (b *bareRows) scan(partitions, rows int) error {
	return b.db.View(func(tx *bbolt.Tx) error {
		c := tx.Bucket(bareBucket).Cursor()
		var key [bareKeyBytes]byte
		for range partitions {
			_, v := c.Seek(appendBareKey(key[:], rand.IntN(b.partitions), rand.IntN(max(1, b.rows-rows))))
			for range rows {
				if err := takeBare(v); err != nil {
					return err
				}
				_, v = c.Next()
			}
		}
		return nil
	})
}

// takeBare copies a row out of its page.
func takeBare(row []byte) error {
	var value [bareValueBytes]byte
	if copy(value[:], row) != bareValueBytes {
		return fmt.Errorf("bare row of %d bytes", len(row))
	}
	return nil
}

// drain removes everything, oldest first within each partition, in durable
// transactions of step rows.
func (b *bareRows) drain(step int) (err error) {
	for more := true; more && err == nil; {
		err = b.db.Update(func(tx *bbolt.Tx) error {
			keys := firstKeys(tx.Bucket(bareBucket), step)
			more = len(keys) == step
			for _, k := range keys {
				if err := tx.Bucket(bareBucket).Delete(k); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return err
}

// firstKeys are collected before any of them is deleted: deleting under a cursor
// can skip keys.
func firstKeys(bucket *bbolt.Bucket, n int) [][]byte {
	keys := make([][]byte, 0, n)
	c := bucket.Cursor()
	for k, _ := c.First(); k != nil && len(keys) < n; k, _ = c.Next() {
		keys = append(keys, bytes.Clone(k))
	}
	return keys
}
