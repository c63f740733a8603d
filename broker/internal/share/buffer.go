package share

import (
	"slices"
	"sort"

	"github.com/cpnode/cpnode/broker/internal/read"
)

// buffer has batches with available offsets, in order. It may have holes.
type buffer struct {
	batches []read.FeedBatch
	bytes   int64
	total   *int64 // of all buffers
	drained int64  // bytes that members have acquired from it
}

func (b *buffer) charge(batch *read.FeedBatch, sign int64) {
	bytes := sign * batch.Size()
	b.bytes += bytes
	*b.total += bytes
}

// index is that of the first batch that has the offset or later ones.
func (b *buffer) index(offset int64) int {
	return sort.Search(len(b.batches), func(i int) bool { return b.batches[i].Next > offset })
}

// at returns the batch that has an offset; nil if it is not buffered.
func (b *buffer) at(offset int64) *read.FeedBatch {
	if i := b.index(offset); i < len(b.batches) && b.batches[i].First <= offset {
		return &b.batches[i]
	}
	return nil
}

// put adds consecutive batches. They replace those that they overlap, since compaction may have changed the boundaries.
func (b *buffer) put(batches []read.FeedBatch) {
	from := b.index(batches[0].First)
	to := from
	for ; to < len(b.batches) && b.batches[to].First < batches[len(batches)-1].Next; to++ {
		b.charge(&b.batches[to], -1)
	}
	for i := range batches {
		b.charge(&batches[i], 1)
	}
	b.batches = slices.Replace(b.batches, from, to, batches...)
}

// prune drops the batches without an available offset. It visits only those in the window.
func (b *buffer) prune(w *window) {
	inWindow := b.index(w.end)
	var kept []read.FeedBatch
	next := int64(-1) // the first available offset from the present batch on
	for _, batch := range b.batches[:inWindow] {
		if next < batch.First {
			next = w.nextAvailable(batch.First).first
		}
		if next < batch.Next {
			kept = append(kept, batch)
		} else {
			b.charge(&batch, -1)
			b.drained += batch.Size()
		}
	}
	dropped := inWindow - len(kept)
	clear(b.batches[:dropped])
	b.batches = b.batches[dropped:]
	copy(b.batches, kept)
}

func (b *buffer) clear() {
	*b.total -= b.bytes
	b.batches = nil
	b.bytes = 0
}

// firstMissing returns the lowest available offsets that are not buffered.
func (b *buffer) firstMissing(w *window) run {
	for r := w.nextAvailable(w.start); ; {
		batch := b.at(r.first)
		switch {
		case batch == nil:
			return r
		case r.next == noLimit: // a hole here is filled when the window gets there
			r.first = b.batches[len(b.batches)-1].Next
			return r
		}
		r = w.nextAvailable(batch.Next)
	}
}
