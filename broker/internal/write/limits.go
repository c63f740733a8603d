package write

import (
	"cmp"

	"github.com/cpnode/cpnode/ops"
)

// The limits of one object, which bound the duration of its upload and the size of its Raft log entry. An object can hold a whole request
// from a producer whose max.request.size is 16 MiB.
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

// maxBatches returns how many batches fit into one commit within the control plane's limits. A larger commit is rejected as a whole, so one
// producer with many small batches would make all other producers fail.
func maxBatches(l ops.Limits) int {
	if l == (ops.Limits{}) {
		return objectBatches
	}
	return max(1, min(objectBatches, l.Batches, (l.EntryBytes-commitBytes)/entryBatchBytes, (l.RequestBytes-commitBytes)/requestBatchBytes))
}

// entryCapacity returns how many bytes of a commit's Raft log entry are available for records and batch metadata. The commit must also fit
// into a request to the control plane, whose JSON encoding is larger than the log entry. The request size limit is therefore scaled down by
// the ratio of a batch's sizes in the two encodings.
func entryCapacity(l ops.Limits) int {
	l = cmp.Or(l, ops.DefaultLimits())
	return min(l.EntryBytes, l.RequestBytes*entryBatchBytes/requestBatchBytes) - commitBytes
}

// weight returns how many non-transactional batches this batch counts as in a commit. A transactional batch carries its transactional ID,
// and JSON may need six bytes for each byte of the ID.
func (b *Batch) weight() int {
	if b.TransactionalID == "" {
		return 1
	}
	return 2 + len(b.TransactionalID)/transactionalIDBytes
}

// transactionalIDBytes is the length of a transactional ID that, with its related fields, takes no more space than one plain batch.
const transactionalIDBytes = 64

// validateForCommit applies the control plane's validation to one batch, because an invalid batch would fail the whole commit.
func validateForCommit(b *Batch) error {
	alone := ops.CommitFileRequest{ObjectKey: "-", Batches: []ops.CommitBatch{commitBatch(&placedBatch{Batch: b})}}
	return alone.Validate(ops.DefaultLimits())
}
