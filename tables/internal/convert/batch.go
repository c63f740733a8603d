package convert

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// recordBatch is an encoded record batch of version 2, the only one that a broker stores.
type recordBatch []byte

// The positions of fields in its header.
const (
	lengthAt, lengthEnd = 8, 12
	attributesAt        = 22 // their low byte
	lastOffsetDeltaAt   = 23
	producerIDAt        = 43
	headerEnd           = 61
)

const transactionalBit, controlBit = 1 << 4, 1 << 5

func (b recordBatch) lastOffset() int64 {
	return int64(binary.BigEndian.Uint64(b)) + int64(binary.BigEndian.Uint32(b[lastOffsetDeltaAt:]))
}

// batchesOf returns the whole batches in a response.
func batchesOf(records []byte) iter.Seq[recordBatch] {
	return func(yield func(recordBatch) bool) {
		for len(records) >= headerEnd {
			size := lengthEnd + int(binary.BigEndian.Uint32(records[lengthAt:]))
			if size < headerEnd || size > len(records) || !yield(records[:size]) {
				return
			}
			records = records[size:]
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
func (a aborts) hides(b recordBatch) bool {
	producer := int64(binary.BigEndian.Uint64(b[producerIDAt:]))
	hasBegun := func(first int64) bool { return first <= b.lastOffset() }
	if b[attributesAt]&controlBit != 0 {
		a[producer] = slices.DeleteFunc(a[producer], hasBegun)
		return true
	}
	return b[attributesAt]&transactionalBit != 0 && slices.ContainsFunc(a[producer], hasBegun)
}
