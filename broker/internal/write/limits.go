package write

import (
	"cmp"

	"github.com/cpnode/cpnode/ops"
)

// What one object takes: more would be a long put, or a long log entry.
const (
	objectBytes   = 12 << 20
	objectBatches = 5000
)

// The most that a commit takes in the log and as a request, with every number at its longest.
const (
	commitBytes       = 512 // without its batches
	entryBatchBytes   = 96
	requestBatchBytes = 512
)

// maxBatches is how many batches fit into one commit within the control plane's limits. A commit beyond them is
// refused as a whole, so one producer with many small batches would fail all others.
func maxBatches(l ops.Limits) int {
	if l == (ops.Limits{}) {
		return objectBatches
	}
	return max(1, min(objectBatches, l.Batches, (l.EntryBytes-commitBytes)/entryBatchBytes, (l.RequestBytes-commitBytes)/requestBatchBytes))
}

// entryRoom is what a commit has for records and their batches within the control plane's limits. As JSON they take more.
func entryRoom(l ops.Limits) int {
	l = cmp.Or(l, ops.DefaultLimits())
	return min(l.EntryBytes, l.RequestBytes*entryBatchBytes/requestBatchBytes) - commitBytes
}

// weight is for how many plain batches a batch counts in a commit: each one carries its transactional ID, and JSON may
// take six bytes for one of it.
func (b *Batch) weight() int {
	if b.TransactionalID == "" {
		return 1
	}
	return 2 + len(b.TransactionalID)/transactionalIDBytes
}

// transactionalIDBytes, with the fields around them, take no more room than a batch does.
const transactionalIDBytes = 64

// validateForCommit checks a batch as the control plane will, but alone. It would refuse the whole commit for it.
func validateForCommit(b *Batch) error {
	alone := ops.CommitFileRequest{ObjectKey: "-", Batches: []ops.CommitBatch{commitBatch(&placedBatch{Batch: b}, 0)}}
	return alone.Validate(ops.DefaultLimits())
}
