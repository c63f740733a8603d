package convert

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/recordbatch"
)

func lastOffset(b recordbatch.Batch) int64 { return b.BaseOffset() + int64(b.LastDelta()) }

// batchesOf returns the whole batches in a response.
func batchesOf(records []byte) iter.Seq[recordbatch.Batch] {
	return func(yield func(recordbatch.Batch) bool) {
		b, rest, ok := recordbatch.Cut(records)
		for ok && yield(b) {
			b, rest, ok = recordbatch.Cut(rest)
		}
	}
}

// aborts has the first offsets of the aborted transactions whose markers are still to come, by producer id.
type aborts map[int64][]int64

func newAborts(listed []kmsg.FetchResponseTopicPartitionAbortedTransaction) aborts {
	a := aborts{}
	for _, t := range listed {
		a[t.ProducerID] = append(a[t.ProducerID], t.FirstOffset)
	}
	return a
}

// hides reports whether a batch is a marker or is aborted. It must be shown all batches, in order.
func (a aborts) hides(b recordbatch.Batch) bool {
	producer := b.ProducerID()
	hasBegun := func(first int64) bool { return first <= lastOffset(b) }
	if b.IsControl() {
		a[producer] = slices.DeleteFunc(a[producer], hasBegun)
		return true
	}
	return b.OfTransaction() && slices.ContainsFunc(a[producer], hasBegun)
}
