package convert

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

func lastOffset(b recordbatch.Batch) int64 { return b.BaseOffset() + int64(b.LastDelta()) }

// batchesOf returns the complete record batches in a fetch response.
func batchesOf(records []byte) iter.Seq[recordbatch.Batch] {
	return func(yield func(recordbatch.Batch) bool) {
		b, rest, ok := recordbatch.Cut(records)
		for ok && yield(b) {
			b, rest, ok = recordbatch.Cut(rest)
		}
	}
}

// aborts holds the first offsets of the aborted transactions whose markers have not been read yet, by producer id.
type aborts map[int64][]int64

func newAborts(listed []kmsg.FetchResponseTopicPartitionAbortedTransaction) aborts {
	a := aborts{}
	for _, t := range listed {
		a[t.ProducerID] = append(a[t.ProducerID], t.FirstOffset)
	}
	return a
}

// hides reports whether a batch is a transaction marker or belongs to an aborted transaction. hides must be called for all batches, in
// order.
func (a aborts) hides(b recordbatch.Batch) bool {
	producer := b.ProducerID()
	hasBegun := func(first int64) bool { return first <= lastOffset(b) }
	// A marker ends the producer's transaction, so forget the producer's aborted transactions that began before the marker.
	if b.IsControl() {
		a[producer] = slices.DeleteFunc(a[producer], hasBegun)
		return true
	}
	return b.OfTransaction() && slices.ContainsFunc(a[producer], hasBegun)
}
