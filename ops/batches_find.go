package ops

import (
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// FindBatchesRequest returns the locations of batches from the given offsets, read from one consistent state. Batches are
// added while the partition's total is below `max_partition_fetch_bytes` and the request's total is below
// `fetch_max_bytes`. The first batch of the request is always included.
//
//   - `OFFSET_OUT_OF_RANGE` includes the log's actual offsets. At the high watermark, the result is empty.
//   - The first batch is returned in full, even if it starts before the requested offset or the log start offset.
//   - `objects: true` adds `object_size` and `merged` to each batch, for clients that read whole objects.
//   - After a restore, `leader_epochs` lists where each leader epoch began, also with `OFFSET_OUT_OF_RANGE`, and
//     list-offsets returns the `leader_epoch` at its offset.
//   - With `read_committed`, the result ends with the batch that holds the last offset below `last_stable_offset`; the caller
//     truncates that batch. `aborted` lists the aborted transactions that overlap the result. Otherwise aborted batches are
//     returned like others.
//   - A transaction marker is an inline batch. Without `inline`, the result ends before the marker until the marker is flushed.
type FindBatchesRequest struct {
	Requests               []FindBatches `json:"requests"`
	FetchMaxBytes          int32         `json:"fetch_max_bytes" min:"0" doc:"Byte limit for the whole request, applied in request order."`
	MaxBatchesPerPartition int64         `json:"max_batches_per_partition" default:"0" min:"0" doc:"0 = no limit."`
	Inline                 bool          `json:"inline,omitzero" default:"false" doc:"Also return inline batches, with their bytes. Otherwise a partition's result ends before the first inline batch."`
	Objects                bool          `json:"objects,omitzero" default:"false" doc:"Also return object_size and merged for each batch."`
	ReadCommitted          bool          `json:"read_committed,omitzero" default:"false" doc:"End with the batch that holds the last offset below last_stable_offset, and list the aborted transactions."`
	LastStable             bool          `json:"last_stable,omitzero" default:"false" doc:"Return last_stable_offset even without read_committed."`
	InTrash                bool          `json:"in_trash,omitzero" default:"false" doc:"Also read topics that are in the trash, for their tables."`
}

// FindBatches is the part of the request for one partition.
type FindBatches struct {
	TopicID                store.TopicID `json:"topic_id"`
	Partition              int32         `json:"partition" min:"0"`
	StartingOffset         int64         `json:"starting_offset"`
	MaxPartitionFetchBytes int32         `json:"max_partition_fetch_bytes" min:"0"`
}

// FindBatchesResponse has one result for each partition, in request order.
type FindBatchesResponse struct {
	Responses []FoundBatches `json:"responses"`
}

// FoundBatches is the result for one partition.
type FoundBatches struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition"`
	Error          Code          `json:"error"`
	LogStartOffset int64         `json:"log_start_offset"`
	HighWatermark  int64         `json:"high_watermark"`
	Batches        []FoundBatch  `json:"batches"`

	LeaderEpochs store.LeaderEpochs `json:"leader_epochs,omitzero" doc:"Only in a restored or recovered cluster: where each leader epoch began, oldest first. Earlier records are of epoch 0."`

	LastStableOffset int64         `json:"last_stable_offset,omitzero" doc:"Only with read_committed or last_stable; absent = 0. The offset may be inside the last batch."`
	Aborted          []store.Abort `json:"aborted,omitzero" doc:"Only with read_committed: the aborted transactions that overlap the batches, from starting_offset up to last_stable_offset, by first offset."`
}

// FoundBatch is the location of one batch: a range of bytes in an object, which holds one or more Kafka record batches.
type FoundBatch struct {
	BatchID            int64         `json:"batch_id"`
	ObjectKey          string        `json:"object_key"`
	Magic              int8          `json:"magic"`
	TopicID            store.TopicID `json:"topic_id"`
	TopicName          string        `json:"topic_name"`
	Partition          int32         `json:"partition"`
	ByteOffset         int64         `json:"byte_offset"`
	ByteSize           int64         `json:"byte_size"`
	BaseOffset         int64         `json:"base_offset"`
	LastOffset         int64         `json:"last_offset"`
	LogAppendTimestamp int64         `json:"log_append_timestamp"`
	BatchMaxTimestamp  int64         `json:"batch_max_timestamp"`
	TimestampType      int8          `json:"timestamp_type"`
	Bytes              Content       `json:"bytes,omitzero" doc:"Only for an inline batch, which has no object: its byte_size bytes."`
	ObjectSize         int64         `json:"object_size,omitzero" doc:"Only with objects: the size of the whole object."`
	Merged             bool          `json:"merged,omitzero" doc:"Only with objects: merge-batches or compact-batches committed the object, not commit-file."`
}

// Validate checks the size of the request against the limits.
func (r *FindBatchesRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query seeks to each starting offset and reads only the batches that it returns, so its cost does not depend on how far behind
// the consumer is.
func (r *FindBatchesRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	response := &FindBatchesResponse{Responses: make([]FoundBatches, len(r.Requests))}
	f := batchFinder{
		tx: tx, bytesLeft: int64(r.FetchMaxBytes), rowsLeft: lim.AnswerRows, perPartition: lim.AnswerRows, empty: true,
		inline: r.Inline, objects: r.Objects, readCommitted: r.ReadCommitted, lastStable: r.ReadCommitted || r.LastStable,
		inTrash: r.InTrash,
	}
	if r.Inline {
		f.inlineLeft = inlineResponseBytes
	}
	if r.MaxBatchesPerPartition > 0 {
		f.perPartition = int(min(r.MaxBatchesPerPartition, int64(lim.AnswerRows)))
	}
	for i := range r.Requests {
		if err := f.findPartition(&r.Requests[i], &response.Responses[i]); err != nil {
			return nil, fmt.Errorf("find batches: %w", err)
		}
	}
	return response, nil
}

// inlineResponseBytes limits the inline records in one response. The batch that crosses the limit is still included.
const inlineResponseBytes = 4 << 20

// batchFinder holds the limits and caches that the partitions of one find-batches request share.
type batchFinder struct {
	tx           *store.ReadTx
	bytesLeft    int64 // what is left of fetch_max_bytes
	inlineLeft   int64 // what is left of inlineResponseBytes; 0 if inline batches are not wanted
	rowsLeft     int   // batches and aborts that the response may still hold
	perPartition int   // the maximum number of batches for one partition
	empty        bool  // the response has no batch yet; the first is included whatever its size

	inline, objects, readCommitted, lastStable, inTrash bool // the options of the request

	files     map[uint64]*store.File // a cache, because many partitions share an object
	found     []FoundBatch           // the backing array of the partitions' batch lists
	topicID   store.TopicID          // the topic whose name is cached in topicName
	topicName string
	content   []byte // a buffer for the bytes of one inline batch
}

// findPartition fills in the result for one partition.
func (f *batchFinder) findPartition(r *FindBatches, a *FoundBatches) error {
	*a = FoundBatches{
		TopicID: r.TopicID, Partition: r.Partition, Error: None, LogStartOffset: -1, HighWatermark: -1, Batches: []FoundBatch{},
	}
	l, ok, err := readableLog(f.tx, store.LogKey{Topic: r.TopicID, Partition: r.Partition}, f.inTrash)
	if err != nil || !ok {
		a.Error = UnknownTopicOrPartition
		return err
	}
	a.LeaderEpochs = l.LeaderEpochs()
	a.HighWatermark = l.HighWatermark
	a.LogStartOffset = l.LogStartOffset
	if f.lastStable {
		a.LastStableOffset = l.LastStableOffset()
	}
	if r.StartingOffset < l.LogStartOffset || r.StartingOffset > l.HighWatermark {
		a.Error = OffsetOutOfRange
		return nil
	}
	end := l.HighWatermark
	if f.readCommitted {
		end = a.LastStableOffset
	}
	if r.StartingOffset >= end {
		return nil
	}
	if err := f.collectBatches(&l, r, a, end); err != nil || !f.readCommitted || !l.HasAborts() || len(a.Batches) == 0 {
		return err
	}
	return f.listAborted(r, a, l.Compaction().AbortsFrom)
}

// abortsPerPartition is the approximate limit on the aborted transactions for one partition. The list of batches is cut where
// that limit is reached. A reader that looks far ahead would otherwise pay for many aborts that it never reaches.
const abortsPerPartition = 2048

// listAborted adds the aborted transactions that overlap the batches in a. Those of the first batch are always listed in full.
// Aborts below abortsFrom are omitted, because compaction has removed their records.
func (f *batchFinder) listAborted(r *FindBatches, a *FoundBatches, abortsFrom int64) error {
	endOf := func(i int) int64 { return min(a.Batches[i].LastOffset+1, a.LastStableOffset) }
	aborted, cut, err := f.tx.Aborts(store.LogKey{Topic: r.TopicID, Partition: r.Partition}, max(r.StartingOffset, abortsFrom),
		endOf(0), endOf(len(a.Batches)-1), abortsPerPartition)
	// If the list of aborts was cut short, drop the batches that it does not cover. A read_committed consumer would otherwise
	// take aborted records for committed ones.
	for len(a.Batches) > 1 && endOf(len(a.Batches)-1) > cut {
		a.Batches = a.Batches[:len(a.Batches)-1]
	}
	end := endOf(len(a.Batches) - 1)
	if aborted = slices.DeleteFunc(aborted, func(t store.Abort) bool { return t.FirstOffset >= end }); len(aborted) > 0 {
		a.Aborted = aborted
	}
	f.rowsLeft -= len(aborted)
	return err
}

// collectBatches adds batches from the starting offset up to end to a, until a limit is reached.
func (f *batchFinder) collectBatches(l *store.Log, r *FindBatches, a *FoundBatches, end int64) error {
	partitionLeft := int64(r.MaxPartitionFetchBytes)
	c := f.tx.Batches(l, r.StartingOffset)
	hasRoom := func() bool {
		hasBytes := f.empty || (partitionLeft > 0 && f.bytesLeft > 0)
		return hasBytes && len(a.Batches) < f.perPartition && f.rowsLeft > 0
	}
	for hasRoom() && c.Next() {
		b := c.Batch()
		if b.BaseOffset >= end {
			break
		}
		inline, err := f.tx.IsInline(b)
		// A caller that reads only objects would stop at an offset gap until the gap is flushed, which needs a node with an object store.
		if err == nil && inline && !f.inline && l.LeaderEpochs().IsGapRow(b) {
			continue
		}
		if err != nil || (inline && f.inlineLeft <= 0) {
			return err
		}
		partitionLeft -= b.ByteSize
		f.bytesLeft -= b.ByteSize
		f.rowsLeft--
		f.empty = false
		found, err := f.describe(b, r)
		if err == nil && inline {
			f.inlineLeft -= b.ByteSize
			f.content, err = f.tx.AppendInline(f.content[:0], b)
			found.Bytes = Content(f.content)
		}
		if err != nil {
			return err
		}
		f.appendBatch(a, &found)
	}
	return c.Err()
}

// appendBatch appends b to a, which must be the partition that is being collected. Most partitions of a fetch have only one or
// two batches, so their lists are slices of one shared array, which saves allocations.
func (f *batchFinder) appendBatch(a *FoundBatches, b *FoundBatch) {
	const fewest, most = 4, 1024
	if len(f.found) == cap(f.found) {
		// Start a new array, and move this partition's batches there to keep them contiguous.
		f.found = append(make([]FoundBatch, 0, max(min(2*cap(f.found), most), 2*len(a.Batches), fewest)), a.Batches...)
	}
	f.found = append(f.found, *b)
	a.Batches = slices.Clip(f.found[len(f.found)-len(a.Batches)-1:])
}

// fileOf returns the file that holds b. It reads each file once per request.
func (f *batchFinder) fileOf(b *store.Batch) (*store.File, error) {
	if known := f.files[b.FileID]; known != nil {
		return known, nil
	}
	if f.files == nil {
		f.files = map[uint64]*store.File{}
	}
	file, err := f.tx.FileOf(b)
	f.files[b.FileID] = &file
	return &file, err
}

// describe converts a batch row to its form in the response, without inline bytes.
func (f *batchFinder) describe(b *store.Batch, r *FindBatches) (FoundBatch, error) {
	if f.topicName == "" || f.topicID != r.TopicID {
		t, _, err := f.tx.Topic(r.TopicID)
		if err != nil {
			return FoundBatch{}, err
		}
		f.topicID = r.TopicID
		f.topicName = t.Name
	}
	file, err := f.fileOf(b)
	found := FoundBatch{
		BatchID: int64(b.ID), ObjectKey: file.ObjectKey, Magic: b.Magic, TopicID: r.TopicID, TopicName: f.topicName, Partition: r.Partition,
		ByteOffset: b.ByteOffset, ByteSize: b.ByteSize, BaseOffset: b.BaseOffset, LastOffset: b.LastOffset,
		LogAppendTimestamp: b.LogAppendTimestamp, BatchMaxTimestamp: b.BatchMaxTimestamp, TimestampType: b.TimestampType,
	}
	if f.objects {
		found.ObjectSize = file.Size
		found.Merged = file.Reason == store.FileReasonMerge
	}
	return found, err
}
