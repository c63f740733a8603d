package ops

import (
	"cmp"
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// MergeBatchesRequest commits an object that contains copies of the records of older batches. Each entry of `batches`
// replaces `replaced` consecutive batches (up to 256), starting at `first_batch_id`. Offsets, sizes, the log start offset,
// the high watermark and producer state do not change. Files that lose their last batch are marked for deletion.
//
//   - The replaced batches must have been merged the same number of times, at most 3, and must be the partition's oldest
//     such batches. A partition is therefore merged from its start, and merged batches can be merged again. Any other
//     selection returns `OFFSET_OUT_OF_RANGE`.
//   - A size that differs from that of the replaced batches, or batches with different `magic`, returns `INVALID_REQUEST`.
//   - The new batch has `timestamp_type` 0 and the latest timestamp of the replaced batches. Record batches that use the
//     log append time (`timestamp_type` 1) must carry it in the new object: update bit 3 of the attributes, the maximum
//     timestamp and the checksum.
//   - `byte_offset` -1 leaves one batch in its original object, so that later batches can be merged. An inline batch has no
//     such object.
//   - With `gathers: true`, batches of a partition that are contiguous in the object become one batch,
//     and deleted topics are included.
//   - Each batch is merged atomically; a large request is split into several log entries. An identical retry returns the
//     original response with `replayed: true`, and resumes an interrupted merge. A different request with the same key
//     returns `OBJECT_KEY_CONFLICT`. A key that was ever fenced returns `OBJECT_KEY_FENCED`.
//   - If nothing was merged, the control plane has no record of the object. Call is-safe-to-delete-file with `fence` before
//     you delete it.
type MergeBatchesRequest struct {
	ObjectKey        string       `json:"object_key" doc:"Key of the object in object storage."`
	Format           int64        `json:"format" default:"1" doc:"Layout of the object."`
	UploaderBrokerID int32        `json:"uploader_broker_id" doc:"Broker that wrote the object."`
	FileSize         int64        `json:"file_size" doc:"Size of the object in bytes."`
	Batches          []MergeBatch `json:"batches" doc:"The batches of the object, in offset order within each partition."`
	Gathers          bool         `json:"gathers,omitzero" default:"false" doc:"Coalesce a partition's batches that are adjacent in the object, and accept deleted topics too."`
}

// MergeBatch describes one new batch, which replaces Replaced consecutive ones. Those must be the oldest batches of the partition
// at their merge level, which is the number of times that a batch has been merged.
type MergeBatch struct {
	TopicID      store.TopicID `json:"topic_id"`
	Partition    int32         `json:"partition" min:"0"`
	FirstBatchID int64         `json:"first_batch_id" doc:"The first batch that is replaced, as returned by find-batches."`
	Replaced     int64         `json:"replaced" doc:"How many batches are replaced, at most 256."`
	ByteOffset   int64         `json:"byte_offset" doc:"Where their records begin in the object; -1 = the single batch stays in its current object."`
	ByteSize     int64         `json:"byte_size" doc:"Size of their records, equal to the total size of the batches."`
}

// MaxReplaced is the maximum number of batches that one new batch can replace. They are all removed in one log entry.
const MaxReplaced = 256

// inPlace is the ByteOffset of a batch that is not copied, but stays in its current object.
const inPlace = -1

// MergeBatchesResponse has one result for each batch, in request order.
type MergeBatchesResponse struct {
	Batches []MergedBatch `json:"batches"`
	// Replayed means that the same request was applied before, and that this is the original response.
	Replayed bool `json:"replayed"`
}

// MergedBatch is the result for one batch.
type MergedBatch struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition"`
	Error     Code          `json:"error"`
}

// Validate rejects the whole request if its object key is invalid, it is too large, or one of its items is malformed.
func (r *MergeBatchesRequest) Validate(lim Limits) error {
	if err := cmp.Or(checkNewObjectKey(r.ObjectKey, lim), atMost("batches", len(r.Batches), lim.Batches)); err != nil {
		return err
	}
	for i := range r.Batches {
		b := &r.Batches[i]
		reject := func(field, format string, args ...any) error {
			return invalid(fmt.Sprintf("batches[%d].%s", i, field), format, args...)
		}
		switch {
		case b.Replaced < 1 || b.Replaced > MaxReplaced:
			return reject("replaced", "must be 1 to %d", MaxReplaced)
		case b.ByteSize <= 0:
			return reject("byte_size", "must be > 0")
		case b.ByteOffset < inPlace:
			return reject("byte_offset", "must be >= 0, or -1 for a batch that stays in its object")
		case b.ByteOffset == inPlace && b.Replaced > 1:
			return reject("byte_offset", "must be >= 0: only one batch can stay in its object, not %d", b.Replaced)
		}
	}
	return nil
}

// Begin returns steps whose entries each replace at most s.MergeRows batches, or those of a single item if that has more.
func (r *MergeBatchesRequest) Begin(s Settings) Steps {
	return &swapSteps[MergeBatch]{
		request: r, batches: r.Batches, rowsPerEntry: s.MergeRows,
		weigh: func(b *MergeBatch) int64 { return b.Replaced },
		log:   func(b *MergeBatch) LogRef { return LogRef{b.TopicID, b.Partition} },
		command: func(batches []MergeBatch, p swapProgress) swapCommand {
			cmd := &mergeBatches{object: *r, digest: p.digest, before: p.before}
			cmd.object.Batches = batches
			return cmd
		},
		respond: func(response *MergeBatchesResponse) any { return response },
	}
}
