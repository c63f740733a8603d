package mergetest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

type txnProducer struct {
	ops.InitProducerResponse
	sequence int32
}

// KeepTombstones is the delete.retention.ms of EnableCompaction.
const KeepTombstones = time.Hour

// EnableCompaction marks the topic for compaction, due as soon as it has a dirty record, and then applies config.
func (w *World) EnableCompaction(config map[string]string) {
	w.Configure(map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0",
		"delete.retention.ms": fmt.Sprint(KeepTombstones.Milliseconds())})
	w.Configure(config)
}

// Configure sets configs of the topic.
func (w *World) Configure(config map[string]string) {
	answer := w.Do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: Topic,
		TopicName: "t", Config: config}}}).(*ops.CreateTopicsResponse)
	require.Equal(w.T, ops.None, answer.Topics[0].Error)
}

// Query runs a read on the world's state, and returns its response of type A.
func Query[A any](w *World, q ops.Query) (response *A, err error) {
	err = w.State.View(func(tx *store.ReadTx) error {
		result, err := q.Query(tx, ops.DefaultLimits())
		response, _ = result.(*A)
		return err
	})
	return response, err
}

func write[A any](w *World, r ops.Write) (*A, error) {
	answer, err := w.Run(r)
	typed, _ := answer.(*A)
	return typed, err
}

// FindLogsToCompact implements the control plane.
func (w *World) FindLogsToCompact(
	_ context.Context, r *ops.FindLogsToCompactRequest, _ ...api.Option,
) (*ops.FindLogsToCompactResponse, error) {
	return Query[ops.FindLogsToCompactResponse](w, r)
}

// FindBatches implements the control plane.
func (w *World) FindBatches(_ context.Context, r *ops.FindBatchesRequest, _ ...api.Option) (*ops.FindBatchesResponse, error) {
	return Query[ops.FindBatchesResponse](w, r)
}

// BeginCompaction implements the control plane.
func (w *World) BeginCompaction(
	_ context.Context, r *ops.BeginCompactionRequest, _ ...api.Option,
) (*ops.BeginCompactionResponse, error) {
	return write[ops.BeginCompactionResponse](w, r)
}

// CompactBatches implements the control plane, after BeforeSwap.
func (w *World) CompactBatches(_ context.Context, r *ops.CompactBatchesRequest, _ ...api.Option) (*ops.CompactBatchesResponse, error) {
	if w.BeforeSwap != nil {
		if err := w.BeforeSwap(); err != nil {
			return nil, err
		}
	}
	return write[ops.CompactBatchesResponse](w, r)
}

// Record is a record as a consumer sees it.
type Record struct {
	Offset, Time int64
	Key, Value   *string
	Header       string
	AppendTime   bool
	Codec        uint8
}

// Put returns a record with a value.
func Put(key, value string) Record { return Record{Key: &key, Value: &value} }

// Tombstone returns a record without a value.
func Tombstone(key string) Record { return Record{Key: &key} }

func (r Record) String() string {
	return fmt.Sprintf("%d:%s=%s", r.Offset, *cmp.Or(r.Key, new("<none>")), *cmp.Or(r.Value, new("<null>")))
}

func bytesOf(s *string) []byte {
	if s == nil {
		return nil
	}
	return append([]byte{}, *s...)
}

func textOf(b []byte) *string {
	if b == nil {
		return nil
	}
	return new(string(b))
}

// SendOptions say how Send writes a batch.
type SendOptions struct {
	Partition          int32
	Codec              uint8
	Inline, AppendTime bool
	Transaction        string
}

// Compressors are franz-go's codecs, by their number in a batch's attributes.
var Compressors = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

// EncodeBatch encodes and compresses a record batch with franz-go.
func EncodeBatch(t testing.TB, header kmsg.RecordBatch, records []Record) []byte {
	header.Magic = 2
	header.NumRecords = int32(len(records))
	header.LastOffsetDelta = int32(len(records) - 1)
	header.FirstTimestamp = records[0].Time
	header.MaxTimestamp = recordbatch.NoTimestamp
	for i, r := range records {
		encoded := kmsg.Record{
			OffsetDelta: int32(i), TimestampDelta64: r.Time - records[0].Time, Key: bytesOf(r.Key), Value: bytesOf(r.Value),
		}
		if r.Header != "" {
			encoded.Headers = []kmsg.Header{{Key: "h", Value: []byte(r.Header)}}
		}
		encoded.Length = int32(len(encoded.AppendTo(nil)) - 1)
		header.Records = encoded.AppendTo(header.Records)
		header.MaxTimestamp = max(header.MaxTimestamp, r.Time)
	}
	if codec := header.Attributes & 7; codec != 0 {
		compressor, err := kgo.DefaultCompressor(Compressors[codec])
		require.NoError(t, err)
		header.Records, _ = compressor.Compress(new(bytes.Buffer), header.Records)
	}
	return Seal(header.AppendTo(nil))
}

// Seal sets the length and the checksum of a record batch.
func Seal(b []byte) []byte {
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// Send commits one batch, and returns its records as consumers will see them. Those without a time get the clock's.
func (w *World) Send(s SendOptions, records ...Record) []Record {
	now := w.Clock.Now().UnixMilli()
	base := w.Log(s.Partition).HighWatermark
	for i := range records {
		r := &records[i]
		r.Offset = base + int64(i)
		r.Time = cmp.Or(r.Time, now)
		r.Codec = s.Codec
		r.AppendTime = s.AppendTime
		if s.AppendTime {
			r.Time = now
		}
	}
	batch := ops.PlainBatch(Topic, s.Partition, int64(len(records)))
	header := kmsg.RecordBatch{Attributes: int16(s.Codec), ProducerID: -1}
	if s.Transaction != "" {
		p := w.producer(s.Transaction)
		header.Attributes = header.Attributes | 0x10
		header.ProducerID = p.ProducerID
		header.ProducerEpoch = p.ProducerEpoch
		batch = batch.From(p.ProducerID, p.ProducerEpoch, p.sequence)
		batch.TransactionalID = s.Transaction
		batch.AddsPartition = true
		p.sequence += int32(len(records))
	}
	if s.AppendTime {
		batch.TimestampType = store.TimestampTypeLogAppend
	}
	w.CommitBytes(EncodeBatch(w.T, header, records), batch, s.Inline)
	return records
}

// CommitBytes commits content as a file with one batch.
func (w *World) CommitBytes(content []byte, batch ops.CommitBatch, inline bool) {
	r := &ops.CommitFileRequest{ObjectKey: SourceKey(w.Commits), Format: 1, FileSize: int64(len(content)),
		Batches: []ops.CommitBatch{batch.At(0, int64(len(content))).Stamped(recordbatch.Batch(content).MaxTimestamp())}}
	w.Commits++
	if inline {
		r.Bytes = content
	} else {
		w.PutObject(r.ObjectKey, content)
	}
	require.Equal(w.T, ops.None, w.Do(r).(*ops.CommitFileResponse).Batches[0].Error)
}

func (w *World) producer(id string) *txnProducer {
	if w.producers[id] == nil {
		answer := w.Do(&ops.InitProducerRequest{TransactionalID: id, TimeoutMs: math.MaxInt32, ProducerID: -1, ProducerEpoch: -1})
		w.producers[id] = &txnProducer{InitProducerResponse: *answer.(*ops.InitProducerResponse)}
	}
	return w.producers[id]
}

// EndTransaction commits or aborts the transaction of a transactional id.
func (w *World) EndTransaction(id string, commit bool) {
	p := w.producers[id]
	answer := w.Do(&ops.EndTransactionRequest{TransactionalID: id, ProducerID: p.ProducerID,
		ProducerEpoch: p.ProducerEpoch, Commit: commit, BumpEpoch: true}).(*ops.EndTransactionResponse)
	require.Equal(w.T, ops.None, answer.Error)
	p.ProducerEpoch = answer.ProducerEpoch
	p.sequence = 0
}

// Log returns the row of a partition.
func (w *World) Log(partition int32) (l store.Log) {
	require.NoError(w.T, w.State.View(func(tx *store.ReadTx) (err error) {
		l, _, err = tx.Log(store.LogKey{Topic: Topic, Partition: partition})
		return err
	}))
	return l
}

// Stored returns the batches of a partition from an offset on, as a fetch would place them, and the response that has them.
func (w *World) Stored(
	partition int32, from int64, committed bool,
) (batches []recordbatch.Batch, response kmsg.FetchResponseTopicPartition) {
	answer, err := w.FindBatches(w.T.Context(), &ops.FindBatchesRequest{FetchMaxBytes: 1 << 30, Inline: true, ReadCommitted: committed,
		Requests: []ops.FindBatches{{TopicID: Topic, Partition: partition, StartingOffset: from, MaxPartitionFetchBytes: 1 << 30}}})
	require.NoError(w.T, err)
	found := &answer.Responses[0]
	for _, row := range found.Batches {
		content := []byte(row.Bytes)
		if len(content) == 0 {
			content, err = objectstore.GetRange(w.T.Context(), w.Objects, row.ObjectKey, row.ByteOffset, row.ByteSize)
			require.NoError(w.T, err)
			content = bytes.Clone(content)
		}
		require.NoError(w.T, recordbatch.CheckRow(content, row.LastOffset-row.BaseOffset+1))
		for offset := row.BaseOffset; len(content) > 0 && (!committed || offset < found.LastStableOffset); {
			var b recordbatch.Batch
			b, content, _ = recordbatch.Cut(content)
			b.Place(offset, 0)
			if row.TimestampType == store.TimestampTypeLogAppend {
				b.Stamp(row.LogAppendTimestamp)
			}
			if offset += int64(b.LastDelta()) + 1; offset > from {
				batches = append(batches, b)
				response.RecordBatches = append(response.RecordBatches, b...)
			}
		}
	}
	for _, a := range found.Aborted {
		response.AbortedTransactions = append(response.AbortedTransactions,
			kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
	}
	return batches, response
}

// Consume reads a partition as a consumer does that begins at the log start.
func (w *World) Consume(partition int32, committed bool) (records []Record) {
	options := kgo.ProcessFetchPartitionOpts{Offset: w.Log(partition).LogStartOffset}
	if committed {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	_, response := w.Stored(partition, options.Offset, committed)
	fetched, _ := kgo.ProcessFetchPartition(options, &response, kgo.DefaultDecompressor(), nil)
	require.NoError(w.T, fetched.Err)
	for _, r := range fetched.Records {
		seen := Record{Offset: r.Offset, Time: r.Timestamp.UnixMilli(), Key: textOf(r.Key), Value: textOf(r.Value),
			AppendTime: r.Attrs.TimestampType() == 1, Codec: r.Attrs.CompressionType()}
		for _, h := range r.Headers {
			seen.Header += string(h.Value)
		}
		records = append(records, seen)
	}
	return records
}

// RequireRecords compares the committed records of partition 0 with their printed form.
func (w *World) RequireRecords(want string) {
	w.T.Helper()
	require.Equal(w.T, "["+want+"]", fmt.Sprint(w.Consume(0, true)))
}

// CompactedObjects counts those in the store, and fails for one that the state does not know.
func (w *World) CompactedObjects() (n int) {
	require.NoError(w.T, w.Objects.List(w.T.Context(), Prefix+"compacted/", "", func(o objectstore.Object) bool {
		n++
		require.NoError(w.T, w.State.View(func(tx *store.ReadTx) error {
			_, known, err := tx.FileByKey(o.Key)
			require.True(w.T, known, "%s is an orphan", o.Key)
			return err
		}))
		return true
	}))
	return n
}
