package latest

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"

	"golang.org/x/sync/errgroup"
)

// blockItems is the unit in which a run is checked and read.
const blockItems = 512

const readsAtOnce = 32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// run is a scratch object with sorted items. Its checksums stay in memory, since a wrong offset would lose a record.
type run struct {
	name  string
	items int
	sums  []uint32
}

func writeRun[T item](ctx context.Context, scratch Scratch, items []T) (r run, err error) {
	for block := range slices.Chunk(items, blockItems) {
		r.sums = append(r.sums, crc32.Checksum(bytesOf(block), castagnoli))
	}
	r.items = len(items)
	r.name, err = scratch.Put(ctx, bytesOf(items))
	return r, err
}

// runReader has the next items of a run in memory.
type runReader[T item] struct {
	run
	buffer []T
	ready  []T // within buffer
	read   int // items
}

func (r *runReader[T]) isLow() bool { return r.read < r.items && len(r.ready) <= len(r.buffer)/2 }

// fill reads as many whole blocks as there is room for.
func (r *runReader[T]) fill(ctx context.Context, scratch Scratch) error {
	held := copy(r.buffer, r.ready)
	n := r.items - r.read
	if room := len(r.buffer) - held; n > room {
		n = room / blockItems * blockItems
	}
	r.ready = r.buffer[:held+n]
	if n == 0 {
		return nil
	}
	if err := scratch.ReadAt(ctx, r.name, int64(r.read*sizeOf[T]()), bytesOf(r.ready[held:])); err != nil {
		return err
	}
	for block := range slices.Chunk(r.ready[held:], blockItems) {
		if crc32.Checksum(bytesOf(block), castagnoli) != r.sums[r.read/blockItems] {
			return fmt.Errorf("%q is corrupt at byte %d", r.name, r.read*sizeOf[T]())
		}
		r.read += len(block)
	}
	return nil
}

// merged reads runs as one.
type merged[T item] struct {
	scratch Scratch
	less    func(a, b *T) bool
	heap    []*runReader[T] // by their first ready item
}

// merge divides memory among runs, none of which is empty. A run whose share is less than a block gets one from the heap.
func merge[T item](ctx context.Context, scratch Scratch, runs []run, memory []byte, less func(a, b *T) bool) (*merged[T], error) {
	items := view[T](memory)
	m := &merged[T]{scratch: scratch, less: less}
	for i, r := range runs {
		share := len(items) / len(runs)
		buffer := items[i*share : (i+1)*share]
		if least := min(blockItems, r.items); share < least {
			buffer = make([]T, least)
		}
		m.heap = append(m.heap, &runReader[T]{run: r, buffer: buffer})
	}
	if err := m.fill(ctx); err != nil {
		return nil, err
	}
	for i := len(m.heap)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
	return m, nil
}

// fill serves all readers that are low. Hashes are uniform, so they run out together, and wait for the store only once.
func (m *merged[T]) fill(ctx context.Context) error {
	var reads errgroup.Group
	reads.SetLimit(readsAtOnce)
	for _, r := range m.heap {
		if r.isLow() {
			reads.Go(func() error { return r.fill(ctx, m.scratch) })
		}
	}
	return reads.Wait()
}

func (m *merged[T]) next(ctx context.Context) (least T, ok bool, err error) {
	if len(m.heap) == 0 {
		return least, false, nil
	}
	r := m.heap[0]
	least = r.ready[0]
	r.ready = r.ready[1:]
	switch {
	case len(r.ready) > 0:
	case r.read < r.items:
		if err := m.fill(ctx); err != nil {
			return least, false, err
		}
	default:
		last := len(m.heap) - 1
		m.heap[0] = m.heap[last]
		m.heap = m.heap[:last]
	}
	m.down(0)
	return least, true, nil
}

// down is that of container/heap, which would cost two calls through an interface for each level and item.
func (m *merged[T]) down(i int) {
	for h := m.heap; 2*i+1 < len(h); {
		child := 2*i + 1
		if child+1 < len(h) && m.less(&h[child+1].ready[0], &h[child].ready[0]) {
			child++
		}
		if !m.less(&h[child].ready[0], &h[i].ready[0]) {
			return
		}
		h[i], h[child] = h[child], h[i]
		i = child
	}
}
