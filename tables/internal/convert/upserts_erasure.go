package convert

import (
	"errors"
	"slices"

	"github.com/cpnode/cpnode/ops"
)

// errAwaitsErasure is returned for a record that inherits a field, and that a waiting erasure spares. It could carry an erased value
// past that erasure, so the table goes no further than the erasure's ends until the erasure is over.
var errAwaitsErasure = errors.New("a record must wait for an erasure")

// erasureEnd returns the first offset that the erasure spares. A partition that was added after its request is spared whole.
func (j *Job) erasureEnd(partition int32) int64 {
	if int(partition) < len(j.ErasureEnds) {
		return j.ErasureEnds[partition]
	}
	return 0
}

func (j *Job) followsErasure(r *row) bool {
	return j.ErasureEnds != nil && r.offset >= j.erasureEnd(r.partition)
}

// upToErasure returns the partitions without the records that follow the erasure.
func (j *Job) upToErasure() []ops.TablePartition {
	partitions := slices.Clone(j.Table.Partitions)
	for i, p := range partitions {
		partitions[i].EndOffset = min(p.EndOffset, j.erasureEnd(p.Partition))
	}
	return partitions
}
