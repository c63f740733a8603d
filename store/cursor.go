package store

import (
	"bytes"

	"go.etcd.io/bbolt"

	"github.com/cpnode/cpnode/store/internal/memtable"
)

// cursor walks the rows of one bucket as a transaction sees them: those of the file, under those in memory.
type cursor struct {
	key []byte // of the present row; nil at the end

	tx     *ReadTx
	bucket bucket
	value  []byte // of the present row where it is in memory, else nil

	// Each layer stands at its first row that is not before the present one.
	recent           [2]*memtable.Row
	file             *bbolt.Cursor // nil where the file has no such bucket
	fileKey, fileRow []byte
}

func (tx *ReadTx) newCursor(b bucket) cursor {
	c := cursor{tx: tx, bucket: b}
	if rows := tx.bucket(b); rows != nil {
		c.file = rows.Cursor()
	}
	return c
}

// seek moves to the first row at or after key.
func (c *cursor) seek(key []byte) {
	for i, t := range c.tx.recent.tables {
		c.recent[i] = t.Seek(int(c.bucket), key)
	}
	if c.file != nil {
		c.fileKey, c.fileRow = c.file.Seek(key)
	}
	c.settle()
}

// next moves to the following row.
func (c *cursor) next() {
	c.pass()
	c.settle()
}

// pass moves every layer beyond the present key.
func (c *cursor) pass() {
	for i, r := range c.recent {
		if r != nil && bytes.Equal(r.Key, c.key) {
			c.recent[i] = r.Next()
		}
	}
	if c.fileKey != nil && bytes.Equal(c.fileKey, c.key) {
		c.fileKey, c.fileRow = c.file.Next()
	}
}

// settle makes the least key of all layers the present one, unless its row was deleted.
func (c *cursor) settle() {
	for ; ; c.pass() {
		c.key = c.fileKey
		for _, r := range c.recent {
			if r != nil && (c.key == nil || bytes.Compare(r.Key, c.key) < 0) {
				c.key = r.Key
			}
		}
		if c.key == nil || c.exists() {
			return
		}
	}
}

// exists goes by the newest layer that knows the present key.
func (c *cursor) exists() bool {
	for _, r := range c.recent {
		if r != nil && bytes.Equal(r.Key, c.key) {
			if value, changed := r.At(c.tx.recent.seq); changed {
				c.value = value
				return value != nil
			}
		}
	}
	c.value = nil
	return bytes.Equal(c.fileKey, c.key)
}

// payload is that of the present row. Only rows of the file have a checksum.
func (c *cursor) payload() ([]byte, error) {
	if c.value != nil {
		return c.value, nil
	}
	return openRow(c.bucket, c.key, c.fileRow)
}

// seekFloor moves to the last row at or before key that begins with prefix. Without one it is seek.
func (c *cursor) seekFloor(key, prefix []byte) {
	floor := c.lastTouched(key, prefix)
	if !bytes.HasPrefix(floor, prefix) {
		c.seek(key)
		return
	}
	if c.seek(floor); bytes.Equal(c.key, floor) {
		return
	}
	// That row was deleted. Rows go from the front, so hardly ever is one left before it.
	floor = key
	for c.seek(prefix); c.key != nil && bytes.Compare(c.key, key) <= 0; c.next() {
		floor = c.key
	}
	c.seek(floor)
}

// lastTouched is the last key up to key in any layer, also of a deleted row. If it lacks the prefix, it may be any lower key.
func (c *cursor) lastTouched(key, prefix []byte) (last []byte) {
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
		if k := t.Before(int(c.bucket), after, prefix, c.tx.recent.seq); bytes.Compare(k, last) > 0 {
			last = k
		}
	}
	return last
}
