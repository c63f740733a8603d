package convert

import (
	"errors"
	"slices"

	"github.com/cpnode/cpnode/ops"
)

// errAwaitsErasure is returned for a record that inherits a field and is newer than a pending erasure. The record could carry an erased
// value past the erasure, so the table stops at the erasure's end offsets until the erasure has finished.
var errAwaitsErasure = errors.New("a record must wait for an erasure")

// erasureEnd returns the first offset of a partition that the erasure does not cover. The result is 0 for a partition added after the
// request.
func (j *Job) erasureEnd(partition int32) int64 {
	if int(partition) < len(j.ErasureEnds) {
		return j.ErasureEnds[partition]
	}
	return 0
}

// followsErasure reports whether an erasure is pending, and the record was appended after the erasure was requested.
func (j *Job) followsErasure(r *row) bool {
	return j.ErasureEnds != nil && r.offset >= j.erasureEnd(r.partition)
}

// upToErasure returns the table's partitions, with their end offsets limited to the erasure's end offsets.
func (j *Job) upToErasure() []ops.TablePartition {
	partitions := slices.Clone(j.Table.Partitions)
	for i, p := range partitions {
		partitions[i].EndOffset = min(p.EndOffset, j.erasureEnd(p.Partition))
	}
	return partitions
}
