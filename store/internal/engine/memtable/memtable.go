// Package memtable holds recent changes of sorted buckets in memory, for one writer and any number of readers.
//
// Each bucket is a skip list, and each row a chain of versions tagged with their transaction number (MVCC). A
// reader sees the versions up to its own number, so it takes no lock and never blocks the writer. Nothing is freed
// until the whole table is dropped.
package memtable

import (
	"bytes"
	"math/bits"
	"sync/atomic"
	"unsafe"
)

// maxHeight suits a million rows: each level has a quarter of the rows of the one below.
const maxHeight = 10

// Table holds the changes of all buckets. Only the writer may call Put, Extend, Delete, Keep and Undo.
type Table struct {
	id      uint32
	lists   []list
	rows    []*Row // by Hint
	touched []*Row // since Keep, once for each version

	bytes, deletions int // the writer's counts

	newRows     slab[Row]
	newVersions slab[version]
	newLinks    slab[atomic.Pointer[Row]]
	newBytes    slab[byte]
}

type list struct {
	head Row
	ends [maxHeight]*Row // the last row of each level, for the writer
	last atomic.Pointer[Row]
}

// Row is a key that was written or deleted.
type Row struct {
	Key    []byte
	next   []atomic.Pointer[Row] // by level
	newest atomic.Pointer[version]
	number uint32 // in Table.rows
}

type version struct {
	seq   uint64
	value []byte // nil: deleted
	older *version
}

// Hint saves the search for a row that is written again. It keeps no table alive, and its zero value is valid.
type Hint struct{ table, row uint32 }

var tables atomic.Uint32

// New returns an empty table with the given number of buckets.
func New(buckets int) *Table {
	t := &Table{id: tables.Add(2) | 1, lists: make([]list, buckets)} // never that of the zero Hint
	links := make([]atomic.Pointer[Row], buckets*maxHeight)
	for i := range t.lists {
		l := &t.lists[i]
		l.head.next = links[i*maxHeight:][:maxHeight]
		for level := range l.ends {
			l.ends[level] = &l.head
		}
	}
	return t
}

// Size returns the table's memory use and its number of tombstones. Only the writer may call it.
func (t *Table) Size() (bytes, deletions int) { return t.bytes, t.deletions }

// Put writes a copy of the value. hint may be nil.
func (t *Table) Put(bucket int, key, value []byte, seq uint64, hint *Hint) {
	t.push(t.row(bucket, key, hint), t.clone(value), seq)
}

// Extend is Put without the copy, for a value that only ever grows at its end: its versions share their bytes.
func (t *Table) Extend(bucket int, key, value []byte, seq uint64, hint *Hint) {
	r := t.row(bucket, key, hint)
	if before, _ := r.At(seq); len(before) == 0 || &before[0] != &value[0] {
		t.bytes += cap(value)
	}
	t.push(r, value[:len(value):len(value)], seq)
}

// Delete writes a tombstone.
func (t *Table) Delete(bucket int, key []byte, seq uint64) {
	t.deletions++
	t.push(t.row(bucket, key, nil), nil, seq)
}

// Keep commits the writes so far, so that Undo leaves them.
func (t *Table) Keep() { t.touched = t.touched[:0] }

// Undo discards the writes since Keep. No reader may have been given their transaction number.
func (t *Table) Undo() {
	for _, r := range t.touched {
		r.newest.Store(r.newest.Load().older)
	}
	t.Keep()
}

func (t *Table) push(r *Row, value []byte, seq uint64) {
	v := &t.newVersions.take(1, &t.bytes)[0]
	*v = version{seq, value, r.newest.Load()}
	r.newest.Store(v)
	t.touched = append(t.touched, r)
}

// clone is never nil.
func (t *Table) clone(b []byte) []byte {
	return append(t.newBytes.take(len(b), &t.bytes)[:0], b...)
}

// row finds or adds the row of a key.
func (t *Table) row(bucket int, key []byte, hint *Hint) *Row {
	if hint != nil && hint.table == t.id {
		return t.rows[hint.row]
	}
	l := &t.lists[bucket]
	before := l.ends // of a key that rises, as ids do
	var r *Row
	if !l.beyond(key) {
		r = l.search(key, &before)
	}
	if r == nil || !bytes.Equal(r.Key, key) {
		r = t.insert(l, key, &before)
	}
	if hint != nil {
		*hint = Hint{t.id, r.number}
	}
	return r
}

// insert links a new row in from the lowest level up, so that a reader who finds it can go on below.
func (t *Table) insert(l *list, key []byte, before *[maxHeight]*Row) *Row {
	r := &t.newRows.take(1, &t.bytes)[0]
	r.Key, r.number = t.clone(key), uint32(len(t.rows))
	r.next = t.newLinks.take(height(r.number), &t.bytes)
	t.rows = append(t.rows, r)
	for level := range r.next {
		r.next[level].Store(before[level].next[level].Load())
		before[level].next[level].Store(r)
		if l.ends[level] == before[level] {
			l.ends[level] = r
		}
	}
	l.last.Store(l.ends[0])
	return r
}

// height scatters by Fibonacci hashing, which needs no randomness.
func height(number uint32) int {
	return min(maxHeight, 1+bits.LeadingZeros32((number+1)*0x9e3779b9)/2)
}

func (l *list) beyond(key []byte) bool {
	last := l.last.Load()
	return last == nil || bytes.Compare(last.Key, key) < 0
}

// search is the first row at or after key. It notes the last one before key on each level.
func (l *list) search(key []byte, before *[maxHeight]*Row) (found *Row) {
	at := &l.head
	for level := maxHeight - 1; level >= 0; level-- {
		next := at.next[level].Load()
		for next != nil && next != found && bytes.Compare(next.Key, key) < 0 {
			at, next = next, next.next[level].Load()
		}
		before[level], found = at, next
	}
	return found
}

// Seek is the first row at or after key, nil for none. A nil table has none.
func (t *Table) Seek(bucket int, key []byte) *Row {
	if t == nil || t.lists[bucket].beyond(key) {
		return nil
	}
	var before [maxHeight]*Row
	return t.lists[bucket].search(key, &before)
}

// Before is the last key below key that has a prefix and was written or deleted up to a transaction, nil for none. Without
// the prefix, a reader would step back over every row that a later transaction has added, for each of its look-ups.
func (t *Table) Before(bucket int, key, prefix []byte, seq uint64) []byte {
	if t == nil {
		return nil
	}
	var before [maxHeight]*Row
	for {
		t.lists[bucket].search(key, &before)
		if key = before[0].Key; key == nil || !bytes.HasPrefix(key, prefix) {
			return nil
		}
		if _, changed := before[0].At(seq); changed {
			return key
		}
	}
}

// Get is At of the row of a key.
func (t *Table) Get(bucket int, key []byte, seq uint64) (value []byte, changed bool) {
	if r := t.Seek(bucket, key); r != nil && bytes.Equal(r.Key, key) {
		return r.At(seq)
	}
	return nil, false
}

// Next is the row with the next key, nil after the last.
func (r *Row) Next() *Row { return r.next[0].Load() }

// At is the value after a transaction, nil if it was deleted. changed is false where only later ones touched the row.
func (r *Row) At(seq uint64) (value []byte, changed bool) {
	for v := r.newest.Load(); v != nil; v = v.older {
		if v.seq <= seq {
			return v.value, true
		}
	}
	return nil, false
}

// slab makes many small things in one allocation. Its chunks grow, so that a small table stays small.
type slab[T any] struct {
	free  []T
	chunk int // bytes
}

func (s *slab[T]) take(n int, taken *int) []T {
	var one T
	size := int(unsafe.Sizeof(one))
	if len(s.free) < n || s.free == nil {
		s.chunk = min(max(2*s.chunk, 512), 32<<10)
		s.free = make([]T, max(n, s.chunk/size))
	}
	*taken += n * size
	some := s.free[:n:n]
	s.free = s.free[n:]
	return some
}
