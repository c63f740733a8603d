// Package mergetest is the fixture for the tests of merging, gathering and compaction. A [World] applies operations to a
// real state file as a node would, and has an object store in memory and a fake clock.
package mergetest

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
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

// Topic is the only topic of a new world.
var Topic = store.TopicID{15: 1}

// Prefix begins the keys of the cluster's objects.
const Prefix = "cluster/"

// World is a control plane and an object store for workers under test.
type World struct {
	T        testing.TB
	State    *store.Store
	Objects  objectstore.Store
	Bucket   *Bucket // the workers' view of Objects
	Clock    *clockwork.FakeClock
	Index    uint64
	Commits  int
	Written  []int64    // for each partition, numbers of the records so far
	writing  sync.Mutex // as the log orders writes
	mu       sync.Mutex
	Injected map[string][]error // by operation: the errors that its next calls return

	// BeforeSwap runs before each compact-batches, and fails it by returning an error.
	BeforeSwap func() error
	producers  map[string]*txnProducer
	transactor ops.InitProducerResponse
}

// New returns a world whose topic has the given number of partitions. The state file is verified when the test ends.
func New(t testing.TB, partitions int) *World {
	return newWorld(t, ops.CreateTopic{NumPartitions: int32(partitions)})
}

// NewCopy returns a world whose topic is an unsealed copy with one partition.
func NewCopy(t testing.TB, config map[string]string) *World {
	return newWorld(t, ops.CreateTopic{NumPartitions: 1, Config: config, SourceClusterID: "c", SourceTopicID: Topic})
}

func newWorld(t testing.TB, topic ops.CreateTopic) *World {
	topic.TopicID = Topic
	topic.TopicName = "t"
	path := filepath.Join(t.TempDir(), "state.db")
	s, err := store.Open(path, store.Options{Sync: store.SyncNever})
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		report, err := store.Check(path)
		require.NoError(t, err)
		require.NoError(t, report.Err())
	})
	w := &World{T: t, State: s, Objects: objectstore.NewMemory(nil), Clock: clockwork.NewFakeClockAt(time.UnixMilli(1_800_000_000_000)),
		Written: make([]int64, topic.NumPartitions), Injected: map[string][]error{}, producers: map[string]*txnProducer{}}
	w.SetLevel(ops.FeatureLevel)
	w.Do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	w.Bucket = &Bucket{Store: w.Objects, Gets: map[string]int{}}
	return w
}

// KeyPrefix returns Prefix, for the constructors of workers.
func (w *World) KeyPrefix() string { return Prefix }

// Deps gives a worker the world's clock and a registry of its own.
func (w *World) Deps() worker.Deps {
	return worker.Deps{Clock: w.Clock, Registerer: prometheus.NewRegistry()}
}

// SetLevel sets the feature level, so that a test can store data as an earlier release did.
func (w *World) SetLevel(level uint64) {
	require.NoError(w.T, w.State.Update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(level)
		return nil
	}))
}

// ReadOnly implements the workers' control plane.
func (*World) ReadOnly() error { return nil }

// Read is the workers' StateReader.
func (w *World) Read(_ context.Context, fn func(*store.ReadTx) error) error { return w.State.View(fn) }

// Do is Run that fails the test on an error.
func (w *World) Do(r ops.Write) any {
	answer, err := w.Run(r)
	require.NoError(w.T, err)
	return answer
}

// Run validates and applies a write.
func (w *World) Run(r ops.Write) (any, error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	settings := w.Settings()
	if err := r.Validate(settings.Limits); err != nil {
		return nil, err
	}
	out, err := ops.Run(r, settings, w.State.View, func() int64 { return w.Clock.Now().UnixMilli() }, w.propose)
	return out.Answer, err
}

func (w *World) propose(cmd ops.Command) (result any, err error) {
	entry, err := ops.Encode(cmd, w.Clock.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	e, err := ops.Decode(entry)
	if err != nil {
		return nil, err
	}
	w.Index++
	err = w.State.Update(func(tx *store.WriteTx) (err error) {
		if result, err = ops.Apply(tx, e); err != nil {
			return err
		}
		return tx.SetApplied(w.Index, 1)
	})
	return result, err
}

// nextInjected returns the next error that was injected for an operation, or nil.
func (w *World) nextInjected(op string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	left := w.Injected[op]
	if len(left) == 0 {
		return nil
	}
	w.Injected[op] = left[1:]
	return left[0]
}

// ErrResponseLost makes a request take effect and lose its response, when it is injected.
var ErrResponseLost = ops.Errorf(ops.OutcomeUnknown, "lost")

// MergeBatches implements the control plane, with injected errors.
func (w *World) MergeBatches(_ context.Context, r *ops.MergeBatchesRequest, _ ...api.Option) (*ops.MergeBatchesResponse, error) {
	problem := w.nextInjected("merge-batches")
	if problem != nil && problem != error(ErrResponseLost) { //nolint:errorlint // this value, not any error with its code
		return nil, problem
	}
	answer, err := w.Run(r)
	if problem != nil || err != nil {
		return nil, cmp.Or(problem, err)
	}
	return answer.(*ops.MergeBatchesResponse), nil
}

// IsSafeToDeleteFile implements the control plane.
func (w *World) IsSafeToDeleteFile(
	_ context.Context, r *ops.IsSafeToDeleteFileRequest, _ ...api.Option,
) (*ops.IsSafeToDeleteFileResponse, error) {
	answer, err := w.Run(r)
	if err != nil {
		return nil, err
	}
	return answer.(*ops.IsSafeToDeleteFileResponse), nil
}

// RecordBatch returns a valid header for one record, padded to size. The last eight bytes hold number.
func RecordBatch(number int64, size int) []byte {
	const atLength, afterLength, atMagic, atChecksum, afterChecksum = 8, 12, 16, 17, 21
	b := make([]byte, max(size, recordbatch.HeaderBytes+8))
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)-afterLength))
	binary.BigEndian.PutUint64(b[len(b)-8:], uint64(number))
	b[atMagic] = 2
	binary.BigEndian.PutUint32(b[atChecksum:], crc32.Checksum(b[afterChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// Commit puts an object with one batch for each of the partitions, and commits it.
func (w *World) Commit(size int, partitions ...int) {
	w.CommitTo(SourceKey(w.Commits), size, 0, partitions...)
}

// CommitTo is Commit with a given key and timestamp type.
func (w *World) CommitTo(key string, size int, timestampType int8, partitions ...int) {
	r := w.File(key, size, timestampType, partitions...)
	w.PutObject(key, r.Bytes)
	r.Bytes = nil
	w.Do(r)
}

// File returns a commit request that carries its bytes.
func (w *World) File(key string, size int, timestampType int8, partitions ...int) *ops.CommitFileRequest {
	w.Commits++
	var body []byte
	var batches []ops.CommitBatch
	for _, p := range partitions {
		b := RecordBatch(w.Written[p], size)
		batch := ops.PlainBatch(Topic, int32(p), 1).At(int64(len(body)), int64(len(b))).Stamped(w.Clock.Now().UnixMilli())
		batch.TimestampType = timestampType
		batches = append(batches, batch)
		body = append(body, b...)
		w.Written[p]++
	}
	return &ops.CommitFileRequest{ObjectKey: key, Format: 1, FileSize: int64(len(body)), Batches: batches, Bytes: body}
}

// Rows returns the number of rows of a partition.
func (w *World) Rows(partition int) (n int64) {
	require.NoError(w.T, w.State.View(func(tx *store.ReadTx) error {
		l, _, err := tx.Log(store.LogKey{Topic: Topic, Partition: int32(partition)})
		n = l.Batches()
		return err
	}))
	return n
}

// Verify reads a partition from an offset to its end: every record is there once.
func (w *World) Verify(partition int, from int64) {
	next := from
	require.NoError(w.T, w.State.View(func(tx *store.ReadTx) error {
		l, _, err := tx.Log(store.LogKey{Topic: Topic, Partition: int32(partition)})
		require.NoError(w.T, err)
		c := tx.Batches(&l, from)
		for c.Next() {
			b := c.Batch()
			key, err := tx.ObjectKey(b.FileID)
			require.NoError(w.T, err)
			content, err := objectstore.GetRange(w.T.Context(), w.Objects, key, b.ByteOffset, b.ByteSize)
			require.NoError(w.T, err)
			require.NoError(w.T, recordbatch.CheckRow(content, b.LastOffset-b.BaseOffset+1))
			for offset := b.BaseOffset; len(content) > 0; offset++ {
				batch, rest, ok := recordbatch.Cut(content)
				require.True(w.T, ok, "at offset %d", offset)
				if offset >= from {
					require.Equal(w.T, next, int64(binary.BigEndian.Uint64(batch[len(batch)-8:])), "at offset %d", offset)
					next++
				}
				content = rest
			}
		}
		return c.Err()
	}))
	require.Equal(w.T, w.Written[partition], next)
}

// ErrNoLeader makes a request fail without effect, when it is injected.
var ErrNoLeader = ops.Errorf(ops.NoLeader, "away")

// AdvanceUntil advances the clock until done is closed.
func (w *World) AdvanceUntil(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Millisecond):
			w.Clock.Advance(100 * time.Millisecond)
		}
	}
}

// PutObject stores an object, bypassing Bucket.
func (w *World) PutObject(key string, content []byte) {
	require.NoError(w.T, w.Objects.Put(w.T.Context(), key, bytes.NewReader(content), int64(len(content))))
}

// Found returns the result of find-batches for a whole partition.
func (w *World) Found(partition int32) []ops.FoundBatch {
	r := &ops.FindBatchesRequest{
		FetchMaxBytes: 1 << 30, Requests: []ops.FindBatches{{TopicID: Topic, Partition: partition, MaxPartitionFetchBytes: 1 << 30}},
	}
	var answer any
	require.NoError(w.T, w.State.View(func(tx *store.ReadTx) (err error) {
		answer, err = r.Query(tx, ops.DefaultLimits())
		return err
	}))
	return answer.(*ops.FindBatchesResponse).Responses[0].Batches
}

// PutHook calls Before ahead of the first PUT.
type PutHook struct {
	objectstore.Store
	Before func()
}

// Put implements objectstore.Store.
func (m *PutHook) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if m.Before != nil {
		m.Before()
		m.Before = nil
	}
	return m.Store.Put(ctx, key, body, size)
}

// Bucket counts GETs, and lets a test interfere with them.
type Bucket struct {
	objectstore.Store
	mu   sync.Mutex
	Gets map[string]int
	// Fault may answer the nth GET of a key, counted from 1; nil, nil lets it pass.
	Fault func(ctx context.Context, key string, n int) (io.ReadCloser, error)
}

// Get implements objectstore.Store.
func (b *Bucket) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	b.mu.Lock()
	b.Gets[key]++
	n := b.Gets[key]
	b.mu.Unlock()
	if b.Fault != nil {
		if body, err := b.Fault(ctx, key, n); body != nil || err != nil {
			return body, err
		}
	}
	return b.Store.Get(ctx, key)
}

// Counts returns the number of GETs of source objects, and of all objects.
func (b *Bucket) Counts() (sources, all int) {
	for key, n := range b.Gets {
		all += n
		if !strings.Contains(key, "merged/") {
			sources += n
		}
	}
	return sources, all
}

// SourceKey is the object of the nth commit.
func SourceKey(n int) string { return fmt.Sprintf("%s%09d", Prefix, n) }

// Content returns an object's bytes.
func (w *World) Content(key string) []byte {
	object, err := w.Objects.Stat(w.T.Context(), key)
	require.NoError(w.T, err)
	content, err := objectstore.GetRange(w.T.Context(), w.Objects, key, 0, object.Size)
	require.NoError(w.T, err)
	return content
}

// RowsOfLevel returns the number of rows at a merge level, in all partitions.
func (w *World) RowsOfLevel(level int) (n int64) {
	require.NoError(w.T, w.State.View(func(tx *store.ReadTx) error {
		return tx.LogsOfTopic(Topic, -1, func(_ store.LogKey, l *store.Log) (bool, error) {
			n += l.BatchesOfLevel(level)
			return true, nil
		})
	}))
	return n
}

// Settings implements the control plane, with inline writes on.
func (w *World) Settings() ops.Settings {
	s := ops.DefaultSettings()
	s.InlineBytes = ops.DefaultInlineBytes
	return s
}

// ExpireGathered implements the control plane.
func (w *World) ExpireGathered(_ context.Context, r *ops.ExpireGatheredRequest, _ ...api.Option) (*ops.ExpireGatheredResponse, error) {
	return w.Do(r).(*ops.ExpireGatheredResponse), nil
}

// CommitInline commits inline files with one batch for each of the partitions.
func (w *World) CommitInline(times, size int, partitions ...int) {
	for range times {
		w.Do(w.File(fmt.Sprint(Prefix, "inline/", w.Commits), size, 0, partitions...))
	}
}
