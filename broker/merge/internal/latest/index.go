// Package latest finds the last record of each key, in fixed memory and at a cost that is linear in the records.
//
// Keys go into a hash table (table.go). Usually those of a log's dirty part fit, and the table then says of every record
// whether a later one replaces it. If they do not, the table is written to scratch objects as sorted runs, and the keys
// of the rest of the log follow. Merging the runs gives the last offset of each key. Those are sorted the same way, and
// read in step with the log (runs.go).
package latest

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/dchest/siphash"
)

// MinMemory holds ten keys.
const MinMemory = 12 * int(unsafe.Sizeof(entry{}))

// Scratch keeps what does not fit into memory until the Index is reset. Its methods may be called concurrently.
type Scratch interface {
	Put(ctx context.Context, content []byte) (name string, err error)
	ReadAt(ctx context.Context, name string, offset int64, into []byte) error
}

// Index is used in this order: Reset, Add, Seal, Replaced.
type Index struct {
	memory  []byte
	scratch Scratch
	secret  [2]uint64

	table  table
	runs   []run
	warmed int64 // keeps the compiler from dropping the reads of Warm

	// Once it is sealed, if it has spilled:
	last *merged[int64] // the last offsets of all keys, increasing
	next int64          // the one that was read last
}

// New makes an Index in memory of at least MinMemory bytes, which is aligned as any allocation is.
func New(memory []byte, scratch Scratch) *Index {
	// A collision of two hashes would lose a record. SipHash-128 is a pseudorandom function, so without the secret
	// nobody can choose keys that collide, or that crowd the table.
	var secret [16]byte
	_, _ = rand.Read(secret[:]) // it never fails
	return &Index{
		memory: memory, scratch: scratch, secret: [2]uint64{binary.LittleEndian.Uint64(secret[:]), binary.LittleEndian.Uint64(secret[8:])},
	}
}

// Reset empties the index for at most so many records. It touches only the memory that they need.
func (x *Index) Reset(records int64) {
	slots := view[entry](x.memory)
	x.table = newTable(slots[:min(int64(len(slots)), 2*min(records, math.MaxInt32)+2)])
	x.runs = nil
	x.last = nil
}

// Key is the hash of a record's key, for one Index.
type Key struct{ hi, lo uint64 }

// Hash is the first step for each record.
func (x *Index) Hash(key []byte) Key {
	hi, lo := siphash.Hash128(x.secret[0], x.secret[1], key)
	return Key{hi, lo}
}

// Warm brings the slots of keys into the processor's cache. Nearly each is a miss, and in a loop of their own they overlap.
func (x *Index) Warm(keys []Key) {
	for i := 0; i < len(keys) && x.last == nil; i++ {
		x.warmed += x.table.slots[x.table.home(keys[i].hi)].end
	}
}

// Add notes a record. The order does not matter.
func (x *Index) Add(ctx context.Context, key Key, offset int64) error {
	e := entry{key.hi, key.lo, offset + 1}
	if x.table.put(e) {
		return nil
	}
	if err := x.spill(ctx); err != nil {
		return err
	}
	x.table = newTable(view[entry](x.memory))
	x.table.put(e)
	return nil
}

func (x *Index) spill(ctx context.Context) error {
	r, err := writeRun(ctx, x.scratch, x.table.sorted())
	x.runs = append(x.runs, r)
	return err
}

// Spilled reports whether the keys did not fit. Then every record that Replaced is asked about must have been added.
func (x *Index) Spilled() bool { return len(x.runs) > 0 }

// Seal ends the adding.
func (x *Index) Seal(ctx context.Context) error {
	if !x.Spilled() {
		return nil
	}
	if err := x.spill(ctx); err != nil {
		return err
	}
	runs, err := x.sortLastOffsets(ctx)
	if err != nil {
		return err
	}
	x.next = -1
	x.last, err = merge(ctx, x.scratch, runs, x.memory, func(a, b *int64) bool { return *a < *b })
	return err
}

// sortLastOffsets reads the runs of keys through one half of the memory, and makes runs of offsets in the other.
func (x *Index) sortLastOffsets(ctx context.Context) (runs []run, err error) {
	half := len(x.memory) / 16 * 8
	keys, err := merge(ctx, x.scratch, x.runs, x.memory[half:], func(a, b *entry) bool { return a.compare(b) < 0 })
	if err != nil {
		return nil, err
	}
	offsets := view[int64](x.memory[:half])[:0]
	before := entry{}
	for {
		e, ok, err := keys.next(ctx)
		if err != nil {
			return nil, err
		}
		if ok && before.end != 0 && e.sameKey(&before) {
			before.end = max(before.end, e.end)
			continue
		}
		if before.end != 0 {
			offsets = append(offsets, before.end-1)
		}
		before = e
		if len(offsets) == cap(offsets) || (!ok && len(offsets) > 0) {
			slices.Sort(offsets)
			r, err := writeRun(ctx, x.scratch, offsets)
			if err != nil {
				return nil, err
			}
			runs = append(runs, r)
			offsets = offsets[:0]
		}
		if !ok {
			return runs, nil
		}
	}
}

// Replaced reports whether a record with the same key and a higher offset was added. Offsets must increase from call to call.
func (x *Index) Replaced(ctx context.Context, key Key, offset int64) (bool, error) {
	if x.last == nil {
		e := entry{key.hi, key.lo, offset + 1}
		return x.table.slot(&e).end > e.end, nil
	}
	for x.next < offset {
		next, ok, err := x.last.next(ctx)
		if err != nil {
			return false, err
		}
		x.next = next
		if !ok {
			x.next = math.MaxInt64
		}
	}
	return x.next != offset, nil
}

// item has no pointers, so it can lie in any memory, and in objects that only this process reads.
type item interface{ entry | int64 }

func sizeOf[T item]() int { return int(unsafe.Sizeof(*new(T))) }

func view[T item](memory []byte) []T {
	return unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(memory))), len(memory)/sizeOf[T]())
}

func bytesOf[T item](items []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(items))), len(items)*sizeOf[T]())
}
