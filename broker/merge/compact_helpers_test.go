package merge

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

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// compacted is a world whose topic is marked for compaction, and due as soon as it has a dirty record. franz-go
// compresses its batches and reads them.
type compacted struct {
	*world
	compactor *Compactor
	// beforeSwap may fail a swap, or do something first.
	beforeSwap func() error
	producers  map[string]*txnProducer
}

type txnProducer struct {
	ops.InitProducerResponse
	sequence int32
}

const keepTombstones = time.Hour

func newCompacted(t *testing.T, partitions int, tableBytes int64, config map[string]string) *compacted {
	w := &compacted{world: newWorld(t, partitions, nil), producers: map[string]*txnProducer{}}
	require.NoError(t, w.state.Update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(ops.CompactionLevel)
		return nil
	}))
	w.configure(map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0",
		"delete.retention.ms": fmt.Sprint(keepTombstones.Milliseconds())})
	w.configure(config)
	c := DefaultCompactConfig()
	c.MemoryBytes, c.MaxBytesPerSecond = tableBytes, 0
	require.NoError(t, c.Validate())
	w.compactor = NewCompactor(c, w, w.bucket, func() string {
		return prefix
	}, worker.Deps{Clock: w.clock, Registerer: prometheus.NewRegistry()})
	return w
}

func (w *compacted) configure(config map[string]string) {
	answer := w.do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic,
		TopicName: "t", Config: config}}}).(*ops.CreateTopicsResponse)
	require.Equal(w.t, ops.None, answer.Topics[0].Error)
}

func ask[A any](w *compacted, q ops.Query) (*A, error) {
	return query[A](w.t.Context(), statePlanner{w.read, ops.DefaultLimits()}, q)
}

func write[A any](w *compacted, r ops.Write) (*A, error) {
	answer, err := w.run(r)
	typed, _ := answer.(*A)
	return typed, err
}

func (w *compacted) FindLogsToCompact(
	_ context.Context, r *ops.FindLogsToCompactRequest, _ ...api.Option,
) (*ops.FindLogsToCompactResponse, error) {
	return ask[ops.FindLogsToCompactResponse](w, r)
}

func (w *compacted) FindBatches(_ context.Context, r *ops.FindBatchesRequest, _ ...api.Option) (*ops.FindBatchesResponse, error) {
	return ask[ops.FindBatchesResponse](w, r)
}

func (w *compacted) BeginCompaction(
	_ context.Context, r *ops.BeginCompactionRequest, _ ...api.Option,
) (*ops.BeginCompactionResponse, error) {
	return write[ops.BeginCompactionResponse](w, r)
}

func (w *compacted) CompactBatches(_ context.Context, r *ops.CompactBatchesRequest, _ ...api.Option) (*ops.CompactBatchesResponse, error) {
	if w.beforeSwap != nil {
		if err := w.beforeSwap(); err != nil {
			return nil, err
		}
	}
	return write[ops.CompactBatchesResponse](w, r)
}

// compact runs a cycle once all leases are over.
func (w *compacted) compact() CompactTotals {
	totals, err := w.tryCompact()
	require.NoError(w.t, err)
	return totals
}

func (w *compacted) tryCompact() (CompactTotals, error) {
	w.clock.Advance(ops.CompactionLeaseMs * time.Millisecond)
	return w.compactor.RunOnce(w.t.Context())
}

// record is what a consumer sees of one.
type record struct {
	offset, time int64
	key, value   *string
	header       string
	appendTime   bool
	codec        uint8
}

func put(key, value string) record { return record{key: &key, value: &value} }

func tombstone(key string) record { return record{key: &key} }

func (r record) String() string {
	return fmt.Sprintf("%d:%s=%s", r.offset, *cmp.Or(r.key, new("<none>")), *cmp.Or(r.value, new("<null>")))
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

// sending is how a batch is written.
type sending struct {
	partition          int32
	codec              uint8
	inline, appendTime bool
	transaction        string
}

var compressors = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

func encodeBatch(t testing.TB, header kmsg.RecordBatch, records []record) []byte {
	header.Magic, header.NumRecords, header.LastOffsetDelta, header.FirstTimestamp =
		2, int32(len(records)), int32(len(records)-1), records[0].time
	header.MaxTimestamp = recordbatch.NoTimestamp
	for i, r := range records {
		encoded := kmsg.Record{
			OffsetDelta: int32(i), TimestampDelta64: r.time - records[0].time, Key: bytesOf(r.key), Value: bytesOf(r.value),
		}
		if r.header != "" {
			encoded.Headers = []kmsg.Header{{Key: "h", Value: []byte(r.header)}}
		}
		encoded.Length = int32(len(encoded.AppendTo(nil)) - 1)
		header.Records, header.MaxTimestamp = encoded.AppendTo(header.Records), max(header.MaxTimestamp, r.time)
	}
	if codec := header.Attributes & 7; codec != 0 {
		compressor, err := kgo.DefaultCompressor(compressors[codec])
		require.NoError(t, err)
		header.Records, _ = compressor.Compress(new(bytes.Buffer), header.Records)
	}
	return sealed(header.AppendTo(nil))
}

func sealed(b []byte) []byte {
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// send commits one batch, and returns its records as consumers will see them. Those without a time get the clock's.
func (w *compacted) send(s sending, records ...record) []record {
	now, base := w.clock.Now().UnixMilli(), w.log(s.partition).HighWatermark
	for i := range records {
		r := &records[i]
		r.offset, r.time, r.codec, r.appendTime = base+int64(i), cmp.Or(r.time, now), s.codec, s.appendTime
		if s.appendTime {
			r.time = now
		}
	}
	header, batch := kmsg.RecordBatch{Attributes: int16(s.codec), ProducerID: -1}, ops.PlainBatch(topic, s.partition, int64(len(records)))
	if s.transaction != "" {
		p := w.producer(s.transaction)
		header.Attributes, header.ProducerID, header.ProducerEpoch = header.Attributes|0x10, p.ProducerID, p.ProducerEpoch
		batch = batch.From(p.ProducerID, p.ProducerEpoch, p.sequence)
		batch.TransactionalID, batch.AddsPartition, p.sequence = s.transaction, true, p.sequence+int32(len(records))
	}
	if s.appendTime {
		batch.TimestampType = store.TimestampTypeLogAppend
	}
	w.commitBytes(encodeBatch(w.t, header, records), batch, s.inline)
	return records
}

func (w *compacted) commitBytes(content []byte, batch ops.CommitBatch, inline bool) {
	r := &ops.CommitFileRequest{ObjectKey: sourceKey(w.commits), Format: 1, FileSize: int64(len(content)),
		Batches: []ops.CommitBatch{batch.At(0, int64(len(content))).Stamped(recordbatch.Batch(content).MaxTimestamp())}}
	w.commits++
	if inline {
		r.Bytes = content
	} else {
		w.putObject(r.ObjectKey, content)
	}
	require.Equal(w.t, ops.None, w.do(r).(*ops.CommitFileResponse).Batches[0].Error)
}

func (w *compacted) producer(id string) *txnProducer {
	if w.producers[id] == nil {
		answer := w.do(&ops.InitProducerRequest{TransactionalID: id, TimeoutMs: math.MaxInt32, ProducerID: -1, ProducerEpoch: -1})
		w.producers[id] = &txnProducer{InitProducerResponse: *answer.(*ops.InitProducerResponse)}
	}
	return w.producers[id]
}

func (w *compacted) end(id string, commit bool) {
	p := w.producers[id]
	answer := w.do(&ops.EndTransactionRequest{TransactionalID: id, ProducerID: p.ProducerID,
		ProducerEpoch: p.ProducerEpoch, Commit: commit, BumpEpoch: true}).(*ops.EndTransactionResponse)
	require.Equal(w.t, ops.None, answer.Error)
	p.ProducerEpoch, p.sequence = answer.ProducerEpoch, 0
}

func (w *compacted) log(partition int32) (l store.Log) {
	require.NoError(w.t, w.state.View(func(tx *store.ReadTx) (err error) {
		l, _, err = tx.Log(store.LogKey{Topic: topic, Partition: partition})
		return err
	}))
	return l
}

// stored returns the batches of a partition from an offset on, as a fetch would place them, and the response that has them.
func (w *compacted) stored(
	partition int32, from int64, committed bool,
) (batches []recordbatch.Batch, response kmsg.FetchResponseTopicPartition) {
	answer, err := w.FindBatches(w.t.Context(), &ops.FindBatchesRequest{FetchMaxBytes: 1 << 30, Inline: true, ReadCommitted: committed,
		Requests: []ops.FindBatches{{TopicID: topic, Partition: partition, StartingOffset: from, MaxPartitionFetchBytes: 1 << 30}}})
	require.NoError(w.t, err)
	found := &answer.Responses[0]
	for _, row := range found.Batches {
		content := []byte(row.Bytes)
		if len(content) == 0 {
			content, err = objectstore.GetRange(w.t.Context(), w.objects, row.ObjectKey, row.ByteOffset, row.ByteSize)
			require.NoError(w.t, err)
			content = bytes.Clone(content)
		}
		require.NoError(w.t, recordbatch.CheckRow(content, row.LastOffset-row.BaseOffset+1))
		for offset := row.BaseOffset; len(content) > 0 && (!committed || offset < found.LastStableOffset); {
			var b recordbatch.Batch
			b, content, _ = recordbatch.Cut(content)
			b.Place(offset, 0)
			if row.TimestampType == store.TimestampTypeLogAppend {
				b.Stamp(row.LogAppendTimestamp)
			}
			if offset += int64(b.LastDelta()) + 1; offset > from {
				batches, response.RecordBatches = append(batches, b), append(response.RecordBatches, b...)
			}
		}
	}
	for _, a := range found.Aborted {
		response.AbortedTransactions = append(response.AbortedTransactions,
			kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
	}
	return batches, response
}

// consume reads a partition as a consumer does that begins at the log start.
func (w *compacted) consume(partition int32, committed bool) (records []record) {
	options := kgo.ProcessFetchPartitionOpts{Offset: w.log(partition).LogStartOffset}
	if committed {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	_, response := w.stored(partition, options.Offset, committed)
	fetched, _ := kgo.ProcessFetchPartition(options, &response, kgo.DefaultDecompressor(), nil)
	require.NoError(w.t, fetched.Err)
	for _, r := range fetched.Records {
		seen := record{offset: r.Offset, time: r.Timestamp.UnixMilli(), key: textOf(r.Key), value: textOf(r.Value),
			appendTime: r.Attrs.TimestampType() == 1, codec: r.Attrs.CompressionType()}
		for _, h := range r.Headers {
			seen.header += string(h.Value)
		}
		records = append(records, seen)
	}
	return records
}

// shows compares partition 0 with records as they print.
func (w *compacted) shows(want string) {
	w.t.Helper()
	require.Equal(w.t, "["+want+"]", fmt.Sprint(w.consume(0, true)))
}

// compactedObjects counts those in the store, and fails for one that the state does not know.
func (w *compacted) compactedObjects() (n int) {
	require.NoError(w.t, w.objects.List(w.t.Context(), prefix+"compacted/", "", func(o objectstore.Object) bool {
		n++
		require.NoError(w.t, w.state.View(func(tx *store.ReadTx) error {
			_, known, err := tx.FileByKey(o.Key)
			require.True(w.t, known, "%s is an orphan", o.Key)
			return err
		}))
		return true
	}))
	return n
}

func (w *compacted) gather() error {
	_, err := NewGatherer(DefaultGatherConfig(), w.world, w.read, w.objects, func() string {
		return prefix
	}, worker.Deps{Clock: w.clock}).RunOnce(w.t.Context())
	return err
}
