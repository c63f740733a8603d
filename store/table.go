package store

import (
	"bytes"

	"github.com/cpnode/cpnode/store/internal/engine"
)

// table describes a bucket whose rows are read and written by key one at a time,
// and holds those that a write transaction has touched. A row that many entries
// of one batch change is thus encoded, hashed and put once.
type table[K comparable, V any] struct {
	bucket        bucket
	appendKey     func([]byte, K) []byte
	appendRow     func([]byte, *V) []byte
	decode        func(key, payload []byte) (V, error)
	*staged[K, V] // nil in a read transaction
}

// staged is the rows of a table that the writer has decoded.
type staged[K comparable, V any] struct {
	slots   map[K]*slot[V]
	older   map[K]*slot[V] // not used since slots was begun; a row that is used moves there
	spare   []slot[V]      // slots are made many at a time
	changed []change[K, V]
	total   *int64 // counts the rows in the present transaction; nil where the totals go by more than that
}

type change[K comparable, V any] struct {
	key  K
	slot *slot[V]
}

type slot[V any] struct {
	value  V
	exists bool
	dirty  bool   // it is among the changed ones
	stored bool   // the bucket has a row
	hash   Digest // of that row, so that it need not be read again
	hint   engine.Hint
}

// within forgets the rows that were not used lately, where there are more than most. None may be changed.
func (s *staged[K, V]) within(most int) *staged[K, V] {
	if len(s.slots)+len(s.older) > most {
		s.older = nil
	}
	switch {
	case s.slots == nil || len(s.slots) > most+most/2: // one transaction has read that many
		*s = staged[K, V]{slots: map[K]*slot[V]{}}
	case s.older == nil && len(s.slots) > most/2:
		*s = staged[K, V]{slots: map[K]*slot[V]{}, older: s.slots}
	}
	return s
}

// touch notes that the row in a slot was changed.
func (s *staged[K, V]) touch(k K, row *slot[V]) {
	if !row.dirty {
		s.changed = append(s.changed, change[K, V]{k, row})
		row.dirty = true
	}
}

func (t *table[K, V]) read(tx *ReadTx, k K) (v V, ok bool, err error) {
	if t.staged != nil {
		s, err := t.slot(tx, k)
		if err != nil || !s.exists {
			return v, false, err
		}
		return s.value, true, nil
	}
	return getRow(tx, t.bucket, t.appendKey(tx.key[:0], k), t.decode)
}

// referred is a row that another one refers to: without it, that one is damaged.
func (t *table[K, V]) referred(tx *ReadTx, k K, by bucket, key []byte, problem string) (V, error) {
	v, ok, err := t.read(tx, k)
	if err == nil && !ok {
		err = corrupt(by, key, problem)
	}
	return v, err
}

// scan calls fn for each row from a key on that shares so many first bytes with it, until fn returns false.
func (t *table[K, V]) scan(tx *ReadTx, from []byte, shared int, fn func(key []byte, v *V) (bool, error)) error {
	if tx.write != nil {
		t.flush(tx.write)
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

// slot is the staged row of k, read from the file on first touch.
func (t *table[K, V]) slot(tx *ReadTx, k K) (*slot[V], error) {
	if s, ok := t.slots[k]; ok {
		return s, nil
	}
	if old, ok := t.older[k]; ok {
		s := t.newSlot() // a copy, so that it does not keep the slots that were made with it
		*s, t.slots[k] = *old, s
		delete(t.older, k)
		return s, nil
	}
	key := t.appendKey(tx.key[:0], k)
	payload, ok, err := tx.get(t.bucket, key)
	if err != nil {
		return nil, err
	}
	s := t.newSlot()
	s.exists = ok
	s.stored = ok
	if ok {
		if s.value, err = t.decode(key, payload); err != nil {
			return nil, err
		}
		s.hash = t.hash(key, payload)
	}
	t.slots[k] = s
	return s, nil
}

// hash is what a row adds to the digest.
func (t *table[K, V]) hash(key, payload []byte) Digest {
	if !bucketTable[t.bucket].logical {
		return Digest{}
	}
	return rowHash(t.bucket, key, payload)
}

const slotsAtOnce = 64

func (t *table[K, V]) newSlot() *slot[V] {
	if len(t.spare) == 0 {
		t.spare = make([]slot[V], slotsAtOnce)
	}
	s := &t.spare[0]
	t.spare = t.spare[1:]
	return s
}

// write stages the row.
func (t *table[K, V]) write(tx *WriteTx, k K, v V) error {
	s, err := t.slot(&tx.ReadTx, k)
	if err != nil {
		return err
	}
	if !s.exists && t.total != nil {
		*t.total++
	}
	tx.changes++
	s.value = v
	s.exists = true
	t.touch(k, s)
	return nil
}

// remove stages the removal of the row, if it is there.
func (t *table[K, V]) remove(tx *WriteTx, k K) error {
	s, err := t.slot(&tx.ReadTx, k)
	if err != nil || !s.exists {
		return err
	}
	if t.total != nil {
		*t.total--
	}
	tx.changes++
	s.exists = false
	t.touch(k, s)
	return nil
}

// flush writes the changed rows. It must run before a scan of the bucket within the same
// transaction, and before commit.
func (t *table[K, V]) flush(tx *WriteTx) {
	for _, c := range t.changed {
		t.flushSlot(tx, c.key, c.slot)
	}
	t.changed = t.changed[:0]
}

func (t *table[K, V]) flushSlot(tx *WriteTx, k K, s *slot[V]) {
	key := t.appendKey(tx.arena.Buf(192), k)
	if s.stored {
		tx.meta.Digest.sub(s.hash)
	}
	if s.exists {
		payload := t.appendRow(key[len(key):], &s.value)
		s.hash = t.hash(key, payload)
		tx.meta.Digest.add(s.hash)
		tx.kv.Put(int(t.bucket), key, payload, &s.hint)
	} else if s.stored {
		tx.deleteRaw(t.bucket, key)
	}
	s.dirty = false
	s.stored = s.exists
}
