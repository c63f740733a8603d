package read

import (
	"slices"
	"sort"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/store"
)

// FeedBatch is a record batch as consumers get it.
type FeedBatch struct {
	// It covers the offsets from First up to Next, which is that of the batch after it.
	First, Next int64
	// Bytes belong to the caller. They are nil if nothing is to be delivered: the batch is empty, or aborted under read_committed.
	Bytes []byte
	// holes are the ranges whose records compaction has removed, in order.
	holes []hole
}

type hole struct{ first, next int64 }

// Size is about the memory that the batch takes.
func (b *FeedBatch) Size() int64 {
	const overhead, holeBytes = 64, 16
	return int64(overhead + len(b.Bytes) + holeBytes*cap(b.holes))
}

// Stretch reports whether an offset of the batch has a record to deliver, and up to where the following offsets are like it.
func (b *FeedBatch) Stretch(offset int64) (next int64, hasRecords bool) {
	i := sort.Search(len(b.holes), func(i int) bool { return b.holes[i].next > offset })
	switch {
	case i == len(b.holes):
		return b.Next, b.Bytes != nil
	case b.holes[i].first <= offset:
		return b.holes[i].next, false
	}
	return b.holes[i].first, true
}

// deliverable copies a batch out of the cache, and gives it its offsets.
func (c *cursor) deliverable(b placedBatch) FeedBatch {
	batch := FeedBatch{First: b.offset, Next: b.next()}
	if b.empty() || c.isAborted(b) {
		return batch
	}
	copied := slices.Clone(b.Batch)
	copied.Place(b.offset, c.epochs.At(b.offset))
	if b.appendTime >= 0 {
		copied.Stamp(b.appendTime)
	}
	batch.Bytes = copied
	batch.holes = holesOf(copied)
	return batch
}

// holesOf reads the records of a compacted batch. Compaction joins what is left of many batches, so a hole may have millions
// of offsets: too many for clients to acknowledge as gaps. They do that only if the records are not in order, or unreadable.
func holesOf(b recordbatch.Batch) (holes []hole) {
	if b.Count() > b.LastDelta() {
		return nil
	}
	next := b.BaseOffset()
	end := b.BaseOffset() + int64(b.LastDelta()) + 1
	inOrder := true
	err := b.EachRecord(func(offset, _ int64) bool {
		if offset > next {
			holes = append(holes, hole{next, offset})
		}
		inOrder = offset >= next && offset < end
		next = offset + 1
		return inOrder
	})
	switch {
	case err != nil || !inOrder:
		return nil
	case next < end:
		return append(holes, hole{next, end})
	}
	return holes
}

// isAborted is false for a marker, and without read_committed.
func (c *cursor) isAborted(b placedBatch) bool {
	return b.OfTransaction() && !b.IsControl() && slices.ContainsFunc(c.aborted, func(a store.Abort) bool {
		return a.ProducerID == b.ProducerID() && a.FirstOffset <= b.offset && b.offset <= a.LastOffset
	})
}
