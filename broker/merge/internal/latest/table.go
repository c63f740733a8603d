package latest

import (
	"cmp"
	"math/bits"
	"slices"
)

// entry is the hash of a key, and the offset after its last record; 0 in a free slot.
type entry struct {
	hi, lo uint64
	end    int64
}

func (e *entry) sameKey(other *entry) bool { return e.hi == other.hi && e.lo == other.lo }

func (e *entry) compare(other *entry) int {
	if e.hi != other.hi {
		return cmp.Compare(e.hi, other.hi)
	}
	return cmp.Compare(e.lo, other.lo)
}

// table is a hash table with linear probing, of at least two slots. A tenth of them stays free, as in Kafka's.
type table struct {
	slots []entry
	room  int
}

func newTable(slots []entry) table {
	clear(slots)
	return table{slots, len(slots) * 9 / 10}
}

func (t *table) home(hash uint64) uint64 {
	i, _ := bits.Mul64(hash, uint64(len(t.slots)))
	return i
}

// slot is that of a key, or the free one where it would go.
func (t *table) slot(e *entry) *entry {
	for i := t.home(e.hi); ; i++ {
		if i == uint64(len(t.slots)) {
			i = 0
		}
		if s := &t.slots[i]; s.end == 0 || s.sameKey(e) {
			return s
		}
	}
}

// put reports whether there was room.
func (t *table) put(e entry) bool {
	s := t.slot(&e)
	if s.end == 0 {
		if t.room == 0 {
			return false
		}
		t.room--
	}
	if e.end > s.end {
		*s = e
	}
	return true
}

// sorted returns the entries by hash, in the table's own memory. The table is of no use afterwards.
func (t *table) sorted() []entry {
	entries := slices.DeleteFunc(t.slots, func(e entry) bool { return e.end == 0 })
	slices.SortFunc(entries, func(a, b entry) int { return a.compare(&b) })
	return entries
}
