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
//   - With `read_committed`, the result ends with the batch that holds the last offset below `last_stable_offset`; the
//     caller cuts inside it. `aborted` lists the aborted transactions that overlap it. Otherwise aborted batches are
//     returned like others.
//   - A transaction marker is an inline batch. Without `inline`, the result ends before it until it is flushed.
type FindBatchesRequest struct {
	Requests               []FindBatches `json:"requests"`
	FetchMaxBytes          int32         `json:"fetch_max_bytes" min:"0" doc:"Byte limit for the whole request, applied in request order."`
	MaxBatchesPerPartition int64         `json:"max_batches_per_partition" default:"0" min:"0" doc:"0 = no limit."`
	Inline                 bool          `json:"inline,omitzero" default:"false" doc:"Also return inline batches, with their bytes. Otherwise a partition's result ends before the first inline batch."`
	Objects                bool          `json:"objects,omitzero" default:"false" doc:"Also return object_size and merged for each batch. Nodes running 0.2.0 or older reject this field."`
	ReadCommitted          bool          `json:"read_committed,omitzero" default:"false" doc:"End with the batch that holds the last offset below last_stable_offset, and list the aborted transactions. Nodes running 0.2.0 or older reject this field."`
	LastStable             bool          `json:"last_stable,omitzero" default:"false" doc:"Return last_stable_offset even without read_committed. Nodes running 0.2.0 or older reject this field."`
}

// FindBatches asks for one partition.
type FindBatches struct {
	TopicID                store.TopicID `json:"topic_id"`
	Partition              int32         `json:"partition" min:"0"`
	StartingOffset         int64         `json:"starting_offset"`
	MaxPartitionFetchBytes int32         `json:"max_partition_fetch_bytes" min:"0"`
}

// FindBatchesResponse answers each partition in the order of the request.
type FindBatchesResponse struct {
	Responses []FoundBatches `json:"responses"`
}

// FoundBatches is the answer for one partition.
type FoundBatches struct {
	TopicID        store.TopicID `json:"topic_id"`
	Partition      int32         `json:"partition"`
	Error          Code          `json:"error"`
	LogStartOffset int64         `json:"log_start_offset"`
	HighWatermark  int64         `json:"high_watermark"`
	Batches        []FoundBatch  `json:"batches"`

	LeaderEpochs store.LeaderEpochs `json:"leader_epochs,omitzero" doc:"Only in a restored or recovered cluster: where each leader epoch began, oldest first. Earlier records are of epoch 0."`

	LastStableOffset int64         `json:"last_stable_offset,omitzero" doc:"Only with read_committed or last_stable; absent = 0. It may lie inside the last batch."`
	Aborted          []store.Abort `json:"aborted,omitzero" doc:"Only with read_committed: the aborted transactions that overlap the batches, from starting_offset up to last_stable_offset, by first offset."`
}

// FoundBatch says where one batch lies.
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

// Validate bounds the request.
func (r *FindBatchesRequest) Validate(lim Limits) error {
	return atMost("requests", len(r.Requests), lim.Items)
}

// Query reads only what it returns, however far behind the reader is.
func (r *FindBatchesRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	answer := &FindBatchesResponse{Responses: make([]FoundBatches, len(r.Requests))}
	f := finder{tx: tx, bytesLeft: int64(r.FetchMaxBytes), rowsLeft: lim.AnswerRows, perPartition: lim.AnswerRows, empty: true, objects: r.Objects,
		committed: r.ReadCommitted, lastStable: r.ReadCommitted || r.LastStable}
	if r.Inline {
		f.inlineLeft = inlineAnswerBytes
	}
	if r.MaxBatchesPerPartition > 0 {
		f.perPartition = int(min(r.MaxBatchesPerPartition, int64(lim.AnswerRows)))
	}
	for i := range r.Requests {
		if err := f.find(&r.Requests[i], &answer.Responses[i]); err != nil {
			return nil, fmt.Errorf("find batches: %w", err)
		}
	}
	return answer, nil
}

// inlineAnswerBytes bounds the records in an answer, but for the batch that crosses it.
const inlineAnswerBytes = 4 << 20

// finder spends the budgets of one request.
type finder struct {
	tx           *store.ReadTx
	bytesLeft    int64
	inlineLeft   int64
	rowsLeft     int
	perPartition int
	empty        bool // no batch was admitted yet: the first one always is

	objects, committed, lastStable bool

	files     map[uint64]*store.File // partitions share their objects
	found     []FoundBatch           // the answers of partitions are cut from it
	topicID   store.TopicID          // of topicName
	topicName string
	content   []byte // of the inline batch that was read last
}

func (f *finder) find(r *FindBatches, a *FoundBatches) error {
	*a = FoundBatches{TopicID: r.TopicID, Partition: r.Partition, Error: None, LogStartOffset: -1, HighWatermark: -1, Batches: []FoundBatch{}}
	l, ok, err := f.tx.LiveLog(store.LogKey{Topic: r.TopicID, Partition: r.Partition})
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
	if f.committed {
		end = a.LastStableOffset
	}
	if r.StartingOffset >= end {
		return nil
	}
	if err := f.collect(&l, r, a, end); err != nil || !f.committed || !l.HasAborts() || len(a.Batches) == 0 {
		return err
	}
	return f.listAborted(r, a, l.Compaction().AbortsFrom)
}

// abortsPerPartition is about where a partition's list of aborted transactions ends, and its batches with it. A reader
// that looks far ahead would otherwise pay for many that it does not reach.
const abortsPerPartition = 2048

// listAborted lists those of the first batch in any case.
func (f *finder) listAborted(r *FindBatches, a *FoundBatches, abortsFrom int64) error {
	endOf := func(i int) int64 { return min(a.Batches[i].LastOffset+1, a.LastStableOffset) }
	aborted, cut, err := f.tx.Aborts(store.LogKey{Topic: r.TopicID, Partition: r.Partition}, max(r.StartingOffset, abortsFrom),
		endOf(0), endOf(len(a.Batches)-1), abortsPerPartition)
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

func (f *finder) collect(l *store.Log, r *FindBatches, a *FoundBatches, end int64) error {
	partitionLeft := int64(r.MaxPartitionFetchBytes)
	c := f.tx.Batches(l, r.StartingOffset)
	for len(a.Batches) < f.perPartition && f.rowsLeft > 0 && (f.empty || (partitionLeft > 0 && f.bytesLeft > 0)) && c.Next() {
		b := c.Batch()
		if b.BaseOffset >= end {
			break
		}
		inline, err := f.tx.IsInline(b)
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
		f.add(a, &found)
	}
	return c.Err()
}

// add appends a batch to the answer of the partition that is being collected. Most partitions of a fetch have a batch or
// two, so they share their allocations.
func (f *finder) add(a *FoundBatches, b *FoundBatch) {
	const fewest, most = 4, 1024
	if len(f.found) == cap(f.found) {
		f.found = append(make([]FoundBatch, 0, max(min(2*cap(f.found), most), 2*len(a.Batches), fewest)), a.Batches...)
	}
	f.found = append(f.found, *b)
	a.Batches = slices.Clip(f.found[len(f.found)-len(a.Batches)-1:])
}

func (f *finder) file(b *store.Batch) (*store.File, error) {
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

func (f *finder) describe(b *store.Batch, r *FindBatches) (FoundBatch, error) {
	if f.topicName == "" || f.topicID != r.TopicID {
		t, _, err := f.tx.Topic(r.TopicID)
		if err != nil {
			return FoundBatch{}, err
		}
		f.topicID = r.TopicID
		f.topicName = t.Name
	}
	file, err := f.file(b)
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
