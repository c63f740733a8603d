package write

import (
	"cmp"

	"github.com/cpnode/cpnode/ops"
)

// The limits of one object, which bound the duration of its upload and the size of its log entry. It holds a whole request of a producer
// whose max.request.size is 16 MiB.
const (
	objectBytes   = 16 << 20
	objectBatches = 5000
)

// Upper bounds for the size of a commit as a log entry and as a request, with every number at its longest.
const (
	commitBytes       = 512 // without its batches
	entryBatchBytes   = 96
	requestBatchBytes = 512
)

// maxBatches is how many batches fit into one commit within the control plane's limits. A larger commit is rejected as a
// whole, so one producer with many small batches would fail all others.
func maxBatches(l ops.Limits) int {
	if l == (ops.Limits{}) {
		return objectBatches
	}
	return max(1, min(objectBatches, l.Batches, (l.EntryBytes-commitBytes)/entryBatchBytes, (l.RequestBytes-commitBytes)/requestBatchBytes))
}

// entryRoom is how many bytes a commit has for records and their batches. The request limit counts too, since JSON is larger.
func entryRoom(l ops.Limits) int {
	l = cmp.Or(l, ops.DefaultLimits())
	return min(l.EntryBytes, l.RequestBytes*entryBatchBytes/requestBatchBytes) - commitBytes
}

// weight is how many plain batches a batch counts as in a commit. Each one carries its transactional ID, and JSON may need six
// bytes for each byte of that.
func (b *Batch) weight() int {
	if b.TransactionalID == "" {
		return 1
	}
	return 2 + len(b.TransactionalID)/transactionalIDBytes
}

// transactionalIDBytes of an ID, with the related fields, are no larger than one plain batch.
const transactionalIDBytes = 64

// validateForCommit validates one batch as the control plane will, which would reject the whole commit for it.
func validateForCommit(b *Batch) error {
	alone := ops.CommitFileRequest{ObjectKey: "-", Batches: []ops.CommitBatch{commitBatch(&placedBatch{Batch: b}, 0)}}
	return alone.Validate(ops.DefaultLimits())
}
