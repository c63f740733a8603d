package store

import (
	"bytes"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// table gives typed access by key to the rows of one bucket. In a write transaction it is a write-back cache: changed
// rows are staged in memory, so a row that many entries change is encoded, hashed and written only once.
//
// table and staged have functions instead of methods. They are the types of fields of ReadTx, so Go would compile their
// methods again for each table in every package that imports that type, which doubles the time to compile those.
type table[K comparable, V any] struct {
	bucket        bucket
	appendKey     func([]byte, K) []byte
	appendRow     func([]byte, *V) []byte
	decode        func(key, payload []byte) (V, error)
	*staged[K, V] // nil in a read transaction
}

// staged holds the decoded rows of one table, both clean and changed. It approximates an LRU cache with two
// generations.
type staged[K comparable, V any] struct {
	slots   map[K]*slot[V] // the current generation
	older   map[K]*slot[V] // the previous generation; a row moves to slots when it is used
	spare   []slot[V]      // preallocated slots
	changed []change[K, V] // the dirty rows, in the order of their first change, which is deterministic
	total   *int64         // the row count in the transaction's Totals; nil if the callers maintain the totals
}

type change[K comparable, V any] struct {
	key  K
	slot *slot[V]
}

// slot is one cached row. It can also record that a row does not exist.
type slot[V any] struct {
	value  V
	exists bool   // the row exists, as the transaction sees it
	dirty  bool   // the slot is listed in staged.changed
	stored bool   // the engine has a row for the key
	hash   Digest // of the stored row, so that it can be taken out of the digest without a read
	hint   engine.Hint
}

// evictRows bounds the cache to about limit rows, and returns s. When the current generation is half full it becomes the
// older one, and the older one is dropped when both together exceed the limit. No row may be dirty.
func evictRows[K comparable, V any](s *staged[K, V], limit int) *staged[K, V] {
	if len(s.slots)+len(s.older) > limit {
		s.older = nil
	}
	switch {
	case s.slots == nil || len(s.slots) > limit+limit/2: // one transaction read very many rows
		*s = staged[K, V]{slots: map[K]*slot[V]{}}
	case s.older == nil && len(s.slots) > limit/2:
		*s = staged[K, V]{slots: map[K]*slot[V]{}, older: s.slots}
	}
	return s
}

// markDirty schedules a slot to be written by the next flush.
func markDirty[K comparable, V any](s *staged[K, V], k K, row *slot[V]) {
	if !row.dirty {
		s.changed = append(s.changed, change[K, V]{k, row})
		row.dirty = true
	}
}

// readRow returns the row with key k, and whether it exists. A write transaction sees its own staged changes.
func readRow[K comparable, V any](tx *ReadTx, t *table[K, V], k K) (v V, ok bool, err error) {
	if t.staged != nil {
		s, err := loadSlot(tx, t, k)
		if err != nil || !s.exists {
			return v, false, err
		}
		return s.value, true, nil
	}
	return getRow(tx, t.bucket, t.appendKey(tx.key[:0], k), t.decode)
}

// readReferencedRow returns a row that must exist because the row key in bucket by refers to it. If it is missing, the
// error reports that referring row as corrupt.
func readReferencedRow[K comparable, V any](tx *ReadTx, t *table[K, V], k K, by bucket, key []byte, problem string) (V, error) {
	v, ok, err := readRow(tx, t, k)
	if err == nil && !ok {
		err = corrupt(by, key, problem)
	}
	return v, err
}

// scanRows calls fn for each row in key order, starting at from, until fn returns false or a key no longer has the first
// shared bytes of from. It flushes the staged rows first, because cursors see only the engine's rows.
func scanRows[K comparable, V any](
	tx *ReadTx, t *table[K, V], from []byte, shared int, fn func(key []byte, v *V) (bool, error),
) error {
	if tx.write != nil {
		flushRows(tx.write, t)
	}
	return tx.scan(t.bucket, from, func(key, payload []byte) (bool, error) {
		if !bytes.HasPrefix(key, from[:shared]) {
			return false, nil
		}
		v, err := t.decode(key, payload)
		if err != nil {
			return false, err
		}
		return fn(key, &v)
	})
}

// loadSlot returns the cached slot for k, and loads it on first use. It is for write transactions only.
func loadSlot[K comparable, V any](tx *ReadTx, t *table[K, V], k K) (*slot[V], error) {
	if s, ok := t.slots[k]; ok {
		return s, nil
	}
	if old, ok := t.older[k]; ok {
		s := newSlot(t) // copied, so that one live row does not keep its whole old allocation in memory
		*s = *old
		t.slots[k] = s
		delete(t.older, k)
		return s, nil
	}
	key := t.appendKey(tx.key[:0], k)
	payload, ok, err := tx.get(t.bucket, key)
	if err != nil {
		return nil, err
	}
	s := newSlot(t)
	s.exists = ok
	s.stored = ok
	if ok {
		if s.value, err = t.decode(key, payload); err != nil {
			return nil, err
		}
		s.hash = digestOfRow(t.bucket, key, payload)
	}
	t.slots[k] = s
	return s, nil
}

// digestOfRow returns what a row contributes to the digest by which replicas are compared. It is zero for the tables
// that the digest omits, such as indexes and events.
func digestOfRow(b bucket, key, payload []byte) Digest {
	if !bucketTable[b].logical {
		return Digest{}
	}
	return rowHash(b, key, payload)
}

const slotsPerAllocation = 64

// newSlot returns an empty slot. Slots are allocated many at a time, to save allocations when a commit loads many rows.
func newSlot[K comparable, V any](t *table[K, V]) *slot[V] {
	if len(t.spare) == 0 {
		t.spare = make([]slot[V], slotsPerAllocation)
	}
	s := &t.spare[0]
	t.spare = t.spare[1:]
	return s
}

// writeRow stages a row, and counts it in the totals if it is new.
func writeRow[K comparable, V any](tx *WriteTx, t *table[K, V], k K, v V) error {
	s, err := loadSlot(&tx.ReadTx, t, k)
	if err != nil {
		return err
	}
	if !s.exists && t.total != nil {
		*t.total++
	}
	tx.changes++
	s.value = v
	s.exists = true
	markDirty(t.staged, k, s)
	return nil
}

// removeRow stages the removal of a row, if it exists, and takes it out of the totals.
func removeRow[K comparable, V any](tx *WriteTx, t *table[K, V], k K) error {
	s, err := loadSlot(&tx.ReadTx, t, k)
	if err != nil || !s.exists {
		return err
	}
	if t.total != nil {
		*t.total--
	}
	tx.changes++
	s.exists = false
	markDirty(t.staged, k, s)
	return nil
}

// flushRows writes the changed rows. It must run before a scan of the bucket within the same
// transaction, and before commit.
func flushRows[K comparable, V any](tx *WriteTx, t *table[K, V]) {
	for _, c := range t.changed {
		flushSlot(tx, t, c.key, c.slot)
	}
	t.changed = t.changed[:0]
}

// flushSlot writes or deletes one dirty row in the engine, and replaces its old hash in the digest with the new one.
func flushSlot[K comparable, V any](tx *WriteTx, t *table[K, V], k K, s *slot[V]) {
	key := t.appendKey(tx.arena.Buf(192), k)
	if s.stored {
		tx.meta.Digest.sub(s.hash)
	}
	if s.exists {
		payload := t.appendRow(key[len(key):], &s.value)
		s.hash = digestOfRow(t.bucket, key, payload)
		tx.meta.Digest.add(s.hash)
		tx.kv.Put(int(t.bucket), key, payload, &s.hint)
	} else if s.stored {
		tx.deleteRaw(t.bucket, key)
	}
	s.dirty = false
	s.stored = s.exists
}
