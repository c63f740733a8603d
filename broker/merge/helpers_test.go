package merge

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

var topic = store.TopicID{15: 1}

const prefix = "cluster/"

// world is a state to which operations come as on a node, with objects beside it, and a Merger.
type world struct {
	t         testing.TB
	state     *store.Store
	objects   objectstore.Store
	bucket    *bucket // what mergers see of objects
	clock     *clockwork.FakeClock
	merger    *Merger
	index     uint64
	commits   int
	filesRead int        // by find-batches-in-file
	written   []int64    // for each partition, numbers of the records so far
	writing   sync.Mutex // as the log orders writes
	mu        sync.Mutex
	injected  map[string][]error // by operation: what it answers instead of the next answers
}

func newWorld(t testing.TB, partitions int, change func(*Config)) *world {
	path := filepath.Join(t.TempDir(), "state.db")
	s, err := store.Open(path, store.Options{Sync: store.SyncNever})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		report, err := store.Check(path)
		require.NoError(t, err)
		require.NoError(t, report.Err())
	})
	w := &world{t: t, state: s, objects: objectstore.NewMemory(nil), clock: clockwork.NewFakeClockAt(time.UnixMilli(1_800_000_000_000)),
		written: make([]int64, partitions), injected: map[string][]error{}}
	w.setLevel(ops.InlineLevel)
	w.do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "t", NumPartitions: int32(partitions)}}})
	config := DefaultConfig()
	w.bucket = &bucket{Store: w.objects, gets: map[string]int{}}
	if change != nil {
		change(&config)
	}
	require.NoError(t, config.Validate())
	w.merger = New(config, w, w.read, w.bucket, func() string {
		return prefix
	}, worker.Deps{Clock: w.clock, Registerer: prometheus.NewRegistry()})
	return w
}

func (w *world) setLevel(level uint64) {
	require.NoError(w.t, w.state.Update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(level)
		return nil
	}))
}

func (w *world) read(_ context.Context, fn func(*store.ReadTx) error) error { return w.state.View(fn) }

func (w *world) do(r ops.Write) any {
	answer, err := w.run(r)
	require.NoError(w.t, err)
	return answer
}

func (w *world) run(r ops.Write) (any, error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	settings := w.Settings()
	if err := r.Validate(settings.Limits); err != nil {
		return nil, err
	}
	out, err := ops.Run(r, settings, w.state.View, func() int64 { return w.clock.Now().UnixMilli() }, w.propose)
	return out.Answer, err
}

func (w *world) propose(cmd ops.Command) (result any, err error) {
	entry, err := ops.Encode(cmd, w.clock.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	e, err := ops.Decode(entry)
	if err != nil {
		return nil, err
	}
	w.index++
	err = w.state.Update(func(tx *store.WriteTx) (err error) {
		if result, err = ops.Apply(tx, e); err != nil {
			return err
		}
		return tx.SetApplied(w.index, 1)
	})
	return result, err
}

// nextInjected is what the operation answers now instead.
func (w *world) nextInjected(op string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	left := w.injected[op]
	if len(left) == 0 {
		return nil
	}
	w.injected[op] = left[1:]
	return left[0]
}

// errResponseLost says that a request was carried out, and its answer is lost.
var errResponseLost = ops.Errorf(ops.OutcomeUnknown, "lost")

func (w *world) MergeBatches(_ context.Context, r *ops.MergeBatchesRequest, _ ...api.Option) (*ops.MergeBatchesResponse, error) {
	problem := w.nextInjected("merge-batches")
	if problem != nil && problem != error(errResponseLost) {
		return nil, problem
	}
	answer, err := w.run(r)
	if problem != nil || err != nil {
		return nil, cmp.Or(problem, err)
	}
	return answer.(*ops.MergeBatchesResponse), nil
}

func (w *world) IsSafeToDeleteFile(
	_ context.Context, r *ops.IsSafeToDeleteFileRequest, _ ...api.Option,
) (*ops.IsSafeToDeleteFileResponse, error) {
	answer, err := w.run(r)
	if err != nil {
		return nil, err
	}
	return answer.(*ops.IsSafeToDeleteFileResponse), nil
}

// recordBatch is a batch of one record as far as anybody here reads it: its number is the last thing in it.
func recordBatch(number int64, size int) []byte {
	const atLength, afterLength, atMagic, atChecksum, afterChecksum = 8, 12, 16, 17, 21
	b := make([]byte, max(size, recordbatch.HeaderBytes+8))
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)-afterLength))
	binary.BigEndian.PutUint64(b[len(b)-8:], uint64(number))
	b[atMagic] = 2
	binary.BigEndian.PutUint32(b[atChecksum:], crc32.Checksum(b[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// commit puts an object with one batch for each of the partitions, and commits it.
func (w *world) commit(size int, partitions ...int) {
	w.commitTo(sourceKey(w.commits), size, 0, partitions...)
}

func (w *world) commitTo(key string, size int, timestampType int8, partitions ...int) {
	r := w.file(key, size, timestampType, partitions...)
	w.putObject(key, r.Bytes)
	r.Bytes = nil
	w.do(r)
}

// file is a commit with its bytes.
func (w *world) file(key string, size int, timestampType int8, partitions ...int) *ops.CommitFileRequest {
	w.commits++
	var body []byte
	var batches []ops.CommitBatch
	for _, p := range partitions {
		b := recordBatch(w.written[p], size)
		batch := ops.PlainBatch(topic, int32(p), 1).At(int64(len(body)), int64(len(b))).Stamped(w.clock.Now().UnixMilli())
		batch.TimestampType = timestampType
		batches, body = append(batches, batch), append(body, b...)
		w.written[p]++
	}
	return &ops.CommitFileRequest{ObjectKey: key, Format: 1, FileSize: int64(len(body)), Batches: batches, Bytes: body}
}

// rows is how many batches the control plane keeps of a partition.
func (w *world) rows(partition int) (n int64) {
	require.NoError(w.t, w.state.View(func(tx *store.ReadTx) error {
		l, _, err := tx.Log(store.LogKey{Topic: topic, Partition: int32(partition)})
		n = l.Batches()
		return err
	}))
	return n
}

// verify reads a partition from an offset to its end: every record is there once.
func (w *world) verify(partition int, from int64) {
	next := from
	require.NoError(w.t, w.state.View(func(tx *store.ReadTx) error {
		l, _, err := tx.Log(store.LogKey{Topic: topic, Partition: int32(partition)})
		require.NoError(w.t, err)
		c := tx.Batches(&l, from)
		for c.Next() {
			b := c.Batch()
			key, err := tx.ObjectKey(b.FileID)
			require.NoError(w.t, err)
			content, err := objectstore.GetRange(w.t.Context(), w.objects, key, b.ByteOffset, b.ByteSize)
			require.NoError(w.t, err)
			require.NoError(w.t, recordbatch.CheckRow(content, b.LastOffset-b.BaseOffset+1))
			for offset := b.BaseOffset; len(content) > 0; offset++ {
				batch, rest, ok := recordbatch.Cut(content)
				require.True(w.t, ok, "at offset %d", offset)
				if offset >= from {
					require.Equal(w.t, next, int64(binary.BigEndian.Uint64(batch[len(batch)-8:])), "at offset %d", offset)
					next++
				}
				content = rest
			}
		}
		return c.Err()
	}))
	require.Equal(w.t, w.written[partition], next)
}

func (w *world) once() Totals {
	totals, err := w.merger.RunOnce(w.t.Context())
	require.NoError(w.t, err)
	return totals
}

// keys are those of all objects with the records of older ones.
func (w *world) mergedObjects() (n int) {
	require.NoError(w.t, w.objects.List(w.t.Context(), prefix+"merged/", "", func(objectstore.Object) bool {
		n++
		return true
	}))
	return n
}

// errNoLeader is an answer that nothing was done.
var errNoLeader = ops.Errorf(ops.NoLeader, "away")

// advanceUntil lets the time pass by which the Merger waits.
func (w *world) advanceUntil(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Millisecond):
			w.clock.Advance(100 * time.Millisecond)
		}
	}
}

func (w *world) putObject(key string, content []byte) {
	require.NoError(w.t, w.objects.Put(w.t.Context(), key, bytes.NewReader(content), int64(len(content))))
}

// found is the batches of a partition as readers hear of them.
func (w *world) found(partition int32) []ops.FoundBatch {
	r := &ops.FindBatchesRequest{
		FetchMaxBytes: 1 << 30, Requests: []ops.FindBatches{{TopicID: topic, Partition: partition, MaxPartitionFetchBytes: 1 << 30}},
	}
	var answer any
	require.NoError(w.t, w.state.View(func(tx *store.ReadTx) (err error) {
		answer, err = r.Query(tx, ops.DefaultLimits())
		return err
	}))
	return answer.(*ops.FindBatchesResponse).Responses[0].Batches
}

// putHook does something before the first object is put.
type putHook struct {
	objectstore.Store
	before func()
}

func (m *putHook) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if m.before != nil {
		m.before()
		m.before = nil
	}
	return m.Store.Put(ctx, key, body, size)
}

// bucket counts GETs, and lets a test interfere with them.
type bucket struct {
	objectstore.Store
	mu   sync.Mutex
	gets map[string]int
	// fault may answer the nth GET of a key, counted from 1; nil, nil lets it pass.
	fault func(ctx context.Context, key string, n int) (io.ReadCloser, error)
}

func (b *bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	b.mu.Lock()
	b.gets[key]++
	n := b.gets[key]
	b.mu.Unlock()
	if b.fault != nil {
		if body, err := b.fault(ctx, key, n); body != nil || err != nil {
			return body, err
		}
	}
	return b.Store.Get(ctx, key)
}

// counts is the GETs of source objects, and of all.
func (b *bucket) counts() (sources, all int) {
	for key, n := range b.gets {
		all += n
		if !strings.Contains(key, "merged/") {
			sources += n
		}
	}
	return sources, all
}

// sourceKey is the object of the nth commit.
func sourceKey(n int) string { return fmt.Sprintf("%s%09d", prefix, n) }

func (w *world) content(key string) []byte {
	object, err := w.objects.Stat(w.t.Context(), key)
	require.NoError(w.t, err)
	content, err := objectstore.GetRange(w.t.Context(), w.objects, key, 0, object.Size)
	require.NoError(w.t, err)
	return content
}

// rowsOfLevel is how many rows of all partitions were merged so often.
func (w *world) rowsOfLevel(level int) (n int64) {
	require.NoError(w.t, w.state.View(func(tx *store.ReadTx) error {
		return tx.LogsOfTopic(topic, -1, func(_ store.LogKey, l *store.Log) (bool, error) {
			n += l.BatchesOfLevel(level)
			return true, nil
		})
	}))
	return n
}
