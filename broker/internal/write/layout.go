package write

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/broker/internal/buffers"
)

// placedBatch is a batch with its byte offset in an object.
type placedBatch struct {
	*Batch
	at int64
}

// layOut assigns a byte offset to each batch of a closed buffer. The batches of a partition are contiguous and in arrival order, so that
// the control plane stores one row for them and a reader needs only one byte range.
func (buf *buffer) layOut() []placedBatch {
	placed := make([]placedBatch, len(buf.batches))
	for i, b := range buf.batches {
		placed[i].Batch = b
	}
	slices.SortFunc(placed, func(x, y placedBatch) int { return cmp.Or(x.Log.Compare(y.Log), cmp.Compare(x.serial, y.serial)) })
	var at int64
	for i := range placed {
		placed[i].at = at
		at += int64(len(placed[i].Records))
	}
	return placed
}

// content returns the bytes of an object in the order of placed. Normally the result references the request buffers without copying. The
// batches are copied if the read cache would otherwise retain request buffers (Batch.Frame) that exceed the object's size by over a
// quarter, as with tiny batches or with requests whose other batches went inline.
func (buf *buffer) content(placed []placedBatch) *buffers.Chain {
	if !slices.ContainsFunc(placed, func(b placedBatch) bool { return b.Frame == nil }) {
		chain := buffers.NewChain()
		for _, b := range placed {
			chain.Append(b.Records, b.Frame)
		}
		if chain.Memory() <= chain.Size()+chain.Size()/4 {
			return chain
		}
		chain.Release()
	}
	body := buffers.New(buf.bytes)
	copyBatches(body.Bytes(), placed)
	return body.Chain()
}

func copyBatches(body []byte, placed []placedBatch) {
	for _, b := range placed {
		copy(body[b.at:], b.Records)
	}
}

// rowsOf returns how many rows the control plane stores for an object, which is one per partition. placed is sorted by partition.
func rowsOf(placed []placedBatch) (rows int64) {
	for i := range placed {
		if i == 0 || placed[i].Log != placed[i-1].Log {
			rows++
		}
	}
	return rows
}
