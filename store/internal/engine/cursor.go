package engine

import (
	"bytes"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/engine/memtable"
)

// Cursor iterates over one bucket, merging the memtables with the file.
type Cursor struct {
	Key []byte // of the current row; nil at the end

	tx     *Tx
	bucket int
	value  []byte // of the current row if it is in a memtable, else nil

	// Each layer is positioned at its first row at or after the current one.
	recent           [2]*memtable.Row
	file             *bbolt.Cursor // nil where the file has no such bucket
	fileKey, fileRow []byte
}

// Cursor returns an unpositioned cursor over bucket b.
func (tx *Tx) Cursor(b int) Cursor {
	c := Cursor{tx: tx, bucket: b}
	if rows := tx.FileBucket(b); rows != nil {
		c.file = rows.Cursor()
	}
	return c
}

// Seek moves to the first row at or after key.
func (c *Cursor) Seek(key []byte) {
	for i, t := range c.tx.recent.tables {
		c.recent[i] = t.Seek(c.bucket, key)
	}
	if c.file != nil {
		c.fileKey, c.fileRow = c.file.Seek(key)
	}
	c.settle()
}

// Next moves to the following row.
func (c *Cursor) Next() {
	c.pass()
	c.settle()
}

// pass moves every layer past the current key.
func (c *Cursor) pass() {
	for i, r := range c.recent {
		if r != nil && bytes.Equal(r.Key, c.Key) {
			c.recent[i] = r.Next()
		}
	}
	if c.fileKey != nil && bytes.Equal(c.fileKey, c.Key) {
		c.fileKey, c.fileRow = c.file.Next()
	}
}

// settle moves to the smallest key of all layers, skipping deleted rows.
func (c *Cursor) settle() {
	for ; ; c.pass() {
		c.Key = c.fileKey
		for _, r := range c.recent {
			if r != nil && (c.Key == nil || bytes.Compare(r.Key, c.Key) < 0) {
				c.Key = r.Key
			}
		}
		if c.Key == nil || c.exists() {
			return
		}
	}
}

// exists consults the newest layer that has the current key.
func (c *Cursor) exists() bool {
	for _, r := range c.recent {
		if r != nil && bytes.Equal(r.Key, c.Key) {
			if value, changed := r.At(c.tx.recent.seq); changed {
				c.value = value
				return value != nil
			}
		}
	}
	c.value = nil
	return bytes.Equal(c.fileKey, c.Key)
}

// Payload returns the current row. Only rows in the file have a checksum to verify.
func (c *Cursor) Payload() ([]byte, error) {
	if c.value != nil {
		return c.value, nil
	}
	return OpenRow(c.tx.buckets[c.bucket].Name, c.Key, c.fileRow)
}

// SeekFloor moves to the last row at or before key that begins with prefix. If there is none, it acts as Seek.
func (c *Cursor) SeekFloor(key, prefix []byte) {
	floor := c.lastTouched(key, prefix)
	if !bytes.HasPrefix(floor, prefix) {
		c.Seek(key)
		return
	}
	if c.Seek(floor); bytes.Equal(c.Key, floor) {
		return
	}
	// That row was deleted. Rows are deleted from the front, so an earlier one rarely exists.
	floor = key
	for c.Seek(prefix); c.Key != nil && bytes.Compare(c.Key, key) <= 0; c.Next() {
		floor = c.Key
	}
	c.Seek(floor)
}

// lastTouched is the last key up to key in any layer, also of a deleted row. If it lacks the prefix, it may be any lower key.
func (c *Cursor) lastTouched(key, prefix []byte) (last []byte) {
	var room [64]byte
	after := append(append(room[:0], key...), 0)
	if c.file != nil {
		if next, _ := c.file.Seek(after); next != nil {
			last, _ = c.file.Prev()
		} else {
			last, _ = c.file.Last()
		}
	}
	for _, t := range c.tx.recent.tables {
		if k := t.Before(c.bucket, after, prefix, c.tx.recent.seq); bytes.Compare(k, last) > 0 {
			last = k
		}
	}
	return last
}
