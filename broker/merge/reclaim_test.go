package merge

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func (w *world) FindFilesToReclaim(
	ctx context.Context, r *ops.FindFilesToReclaimRequest, _ ...api.Option,
) (*ops.FindFilesToReclaimResponse, error) {
	var level uint64
	_ = w.State.View(func(tx *store.ReadTx) error { level = tx.Meta().FeatureLevel; return nil })
	if level <= unindexedLevel { // the test is storing data as an earlier release did, whose merger reclaimed nothing
		return &ops.FindFilesToReclaimResponse{}, nil
	}
	return query[ops.FindFilesToReclaimResponse](ctx, w.planner(), r)
}

func (w *world) FindBatchesInFile(
	ctx context.Context, r *ops.FindBatchesInFileRequest, _ ...api.Option,
) (*ops.FindBatchesInFileResponse, error) {
	w.filesRead++
	return query[ops.FindBatchesInFileResponse](ctx, w.planner(), r)
}

func (w *world) MoveBatches(_ context.Context, r *ops.MoveBatchesRequest, _ ...api.Option) (*ops.MoveBatchesResponse, error) {
	answer, err := w.Run(r)
	response, _ := answer.(*ops.MoveBatchesResponse)
	return response, err
}

func (w *world) IndexFiles(_ context.Context, r *ops.IndexFilesRequest, _ ...api.Option) (*ops.IndexFilesResponse, error) {
	answer, err := w.Run(r)
	response, _ := answer.(*ops.IndexFilesResponse)
	return response, err
}

// unindexedLevel is the last feature level at which files were stored without the count of their live bytes.
const unindexedLevel = 7

// newReclaiming is a world with all sizes divided by scale.
func newReclaiming(t *testing.T, partitions int, maxDeadAge time.Duration) *world {
	w := newWorld(t, partitions, func(c *Config) { c.MaxDeadAge = maxDeadAge })
	w.scaleDown()
	return w
}

func (w *world) scaleDown() {
	w.merger.sizes = sizes{window: defaultSizes.window / scale, buffer: defaultSizes.buffer / scale}
	w.merger.config.MaxObjectBytes /= scale
	w.T.Cleanup(w.merger.buffer.release)
}

// pass lets the merger and the file cleaner run for a time, and returns the bytes that reclaiming has written in it.
func (w *world) pass(d time.Duration) int64 {
	before := testutil.ToFloat64(w.merger.metrics.movedBytes)
	for end := w.Clock.Now().Add(d); w.Clock.Now().Before(end); {
		wait, err := w.merger.step(w.T.Context())
		require.NoError(w.T, err)
		w.Clock.Advance(wait)
		w.clean()
	}
	return int64(testutil.ToFloat64(w.merger.metrics.movedBytes) - before)
}

func (w *world) clean() {
	var keys []string
	require.NoError(w.T, w.State.View(func(tx *store.ReadTx) error {
		return tx.DeletingFiles(w.Clock.Now().UnixMilli()+1, func(f *store.File) bool {
			keys = append(keys, f.ObjectKey)
			return true
		})
	}))
	if len(keys) > 0 {
		w.Objects.Delete(w.T.Context(), keys)
		w.Do(&ops.DeleteFilesRequest{ObjectKeys: keys})
	}
}

// storage is the bucket's size. The state must know the same.
func (w *world) storage() (bucket int64, known store.ObjectBytes) {
	require.NoError(w.T, w.Objects.List(w.T.Context(), "", "", func(o objectstore.Object) bool {
		bucket += o.Size
		return true
	}))
	require.NoError(w.T, w.State.View(func(tx *store.ReadTx) (err error) {
		known, err = tx.ObjectBytes()
		return err
	}))
	require.Zero(w.T, known.Unindexed)
	require.Equal(w.T, bucket, known.Live+known.Dead+known.Deleting)
	return bucket, known
}

// holds reports whether any object has a text.
func (w *world) holds(text string) (found bool) {
	var keys []string
	require.NoError(w.T, w.Objects.List(w.T.Context(), "", "", func(o objectstore.Object) bool {
		keys = append(keys, o.Key)
		return true
	}))
	for _, key := range keys {
		found = found || bytes.Contains(w.Content(key), []byte(text))
	}
	return found
}

func (w *world) deleteBelow(offset int64, partitions ...int) {
	for _, p := range partitions {
		w.Do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: mergetest.Topic, Partition: int32(p), Offset: offset}}})
	}
}

// fill writes and merges 100 KB for each of 100 partitions.
func (w *world) fill() {
	for range 3 {
		for range sweepFiles + 1 {
			w.Commit(1000, sequence(0, 1)[:100]...)
		}
		w.pass(2 * time.Minute)
	}
}

const reclaimWindow = 10 * time.Minute

func TestTheBucketShrinksToItsLiveBytes(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: fills and reclaims a bucket five times")
	}
	for _, c := range []struct {
		keptOfTen int
		level     uint64 // at which the data is written
	}{{1, ops.FeatureLevel}, {6, ops.FeatureLevel}, {7, ops.FeatureLevel}, {9, ops.FeatureLevel}, {1, unindexedLevel}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			w := newReclaiming(t, 100, 0)
			w.SetLevel(c.level)
			w.fill()
			for p := range 100 {
				if p%10 >= c.keptOfTen {
					w.deleteBelow(-1, p)
				}
			}
			w.SetLevel(ops.FeatureLevel)
			copied := w.pass(reclaimWindow)
			bucket, known := w.storage()
			require.EqualValues(t, c.keptOfTen*10*99*1000, known.Live)
			require.LessOrEqual(t, bucket, known.Live*5/4+64<<20/scale)
			require.LessOrEqual(t, copied, known.Live, "no byte is copied twice")
			require.Equal(t, c.keptOfTen == 9, copied == 0)

			w.filesRead = 0
			require.Zero(t, w.pass(reclaimWindow))
			require.Zero(t, w.filesRead, "at rest, no batch is looked at")
			for p := 0; p < 100; p += 10 {
				w.Verify(p, 0)
			}
		})
	}
}

func TestWhatRetentionIsAboutToDeleteIsNotCopied(t *testing.T) {
	w := newReclaiming(t, 100, 0)
	w.fill()
	w.alter(mergetest.Topic, "t", 100, map[string]string{"retention.ms": fmt.Sprint((16 * time.Minute).Milliseconds())})
	w.deleteBelow(-1, sequence(1, 1)[:99]...)
	require.Zero(t, w.pass(15*time.Minute))
	require.EqualValues(t, 99*1000, w.pass(15*time.Minute), "retention has not come after all")
	w.Verify(0, 0)
}

func TestRowsAreMovedByTheirLifetimes(t *testing.T) {
	w, other := newReclaiming(t, 2, 0), store.TopicID{15: 2}
	w.alter(other, "other", 1, nil)
	for i := range sweepFiles {
		r := w.File(mergetest.SourceKey(i), 1000, 0, 0, 1, 1, 1, 1)
		r.Batches = append(r.Batches, ops.PlainBatch(other, 0, 1).At(0, 1000).Stamped(w.Clock.Now().UnixMilli()))
		w.PutObject(r.ObjectKey, r.Bytes)
		r.Bytes = nil
		w.Do(r)
	}
	w.pass(2 * time.Minute)
	require.Equal(t, 1, w.mergedObjects())
	w.alter(other, "other", 1, map[string]string{"retention.ms": "86400000"})
	w.deleteBelow(-1, 1)
	w.pass(reclaimWindow)
	require.Equal(t, 2, w.mergedObjects())
	w.Verify(0, 0)
}

func TestLifetimesAreKeptApart(t *testing.T) {
	for _, inline := range []bool{false, true} {
		w, other := newReclaiming(t, 1, 0), store.TopicID{15: 2}
		w.alter(other, "other", 1, map[string]string{"retention.ms": "7200000"})
		for i := range sweepFiles {
			r := w.File(mergetest.SourceKey(i), 1000, 0, 0)
			r.Batches = append(r.Batches, ops.PlainBatch(other, 0, 1).At(1000, 1000))
			r.Bytes, r.FileSize = append(r.Bytes, mergetest.RecordBatch(0, 1000)...), 2000
			if !inline {
				w.PutObject(r.ObjectKey, r.Bytes)
				r.Bytes = nil
			}
			w.Do(r)
		}
		require.NoError(t, (&compacted{world: w}).gather())
		w.pass(2 * time.Minute)
		w.Do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: other, Offset: -1}}})
		w.clean()
		bucket, _ := w.storage()
		require.EqualValues(t, sweepFiles*1000, bucket, "inline: %t", inline)
		w.Verify(0, 0)
	}
}

func TestCompactedObjectsAreReclaimed(t *testing.T) {
	w := newCompacted(t, 10, 1<<20, nil)
	write := func(from int32, value string) {
		for p := from; p < 10; p++ {
			w.Send(mergetest.SendOptions{Partition: p}, mergetest.Put("key", strings.Repeat(value, 1000)),
				mergetest.Put("key", strings.Repeat(value, 1000)))
		}
		w.Clock.Advance(2 * time.Hour)
		w.compact()
	}
	write(0, "old")
	write(1, "new")
	w.clean()
	_, before := w.storage()
	require.Greater(t, before.Dead, int64(9*3000))
	kept := w.Consume(0, true)
	w.pass(reclaimWindow)
	bucket, after := w.storage()
	require.Equal(t, before.Live, bucket)
	require.Equal(t, before.Live, after.Live)
	require.Equal(t, kept, w.Consume(0, true))
}

const maxDeadAge = 40 * time.Minute

func TestNoDeadByteOutstaysTheBound(t *testing.T) {
	filler := mergetest.Put("filler", strings.Repeat("x", 10_000))
	for name, erase := range map[string]func(w *compacted){
		"inside a record batch": func(w *compacted) {
			w.Send(mergetest.SendOptions{}, mergetest.Put("a", "SECRET"), filler)
			w.deleteBelow(1, 0)
		},
		"inside a row that is merged later": func(w *compacted) {
			w.Send(mergetest.SendOptions{}, mergetest.Put("a", "SECRET"), filler)
			w.deleteBelow(1, 0)
			w.pass(maxDeadAge / 2 * 9 / 10)
			for range sweepFiles {
				w.Send(mergetest.SendOptions{}, filler)
			}
		},
		"inside a row that was inline": func(w *compacted) {
			w.Send(mergetest.SendOptions{Inline: true}, mergetest.Put("a", "SECRET"), filler)
			w.deleteBelow(1, 0)
			require.NoError(w.T, w.gather())
		},
		"inside an open transaction": func(w *compacted) {
			w.Send(mergetest.SendOptions{Transaction: "t"}, mergetest.Put("a", "SECRET"), filler)
			w.deleteBelow(1, 0)
		},
		"before the upgrade": func(w *compacted) {
			w.SetLevel(unindexedLevel)
			w.Send(mergetest.SendOptions{}, mergetest.Put("a", "SECRET"), filler)
			w.deleteBelow(1, 0)
			w.SetLevel(ops.FeatureLevel)
		},
		"a rejected batch": func(w *compacted) {
			content := append(mergetest.RecordBatch(0, 10_000), "SECRET"...)
			w.PutObject(mergetest.SourceKey(1000), content)
			w.Do(&ops.CommitFileRequest{ObjectKey: mergetest.SourceKey(1000), FileSize: 10_006, Batches: []ops.CommitBatch{
				ops.PlainBatch(mergetest.Topic, 1, 1).At(0, 10_000), ops.PlainBatch(store.TopicID{1}, 0, 1).At(10_000, 6)}})
		},
		"a deleted topic beside one in the trash": func(w *compacted) {
			gone, trashed := store.TopicID{2}, store.TopicID{3}
			w.alter(gone, "gone", 1, nil)
			w.alter(trashed, "trashed", 1, nil)
			for i := range ops.MaxReplaced + 10 { // so many rows are ahead of the one that must move
				content := mergetest.RecordBatch(0, 10_000)
				batches := []ops.CommitBatch{ops.PlainBatch(trashed, 0, 1).At(0, 10_000)}
				if i == ops.MaxReplaced+9 {
					content, batches = append(content, "SECRET"...), append(batches, ops.PlainBatch(gone, 0, 1).At(10_000, 6))
				}
				w.PutObject(mergetest.SourceKey(1000+i), content)
				w.Do(&ops.CommitFileRequest{ObjectKey: mergetest.SourceKey(1000 + i), FileSize: int64(len(content)), Batches: batches})
			}
			w.Do(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{trashed}})
			w.Do(&ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{gone}})
			w.Do(&ops.PurgeDeletedLogsRequest{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCompacted(t, 2, 1<<20, nil)
			w.merger.config.MaxDeadAge = maxDeadAge
			began := w.Clock.Now()
			erase(w)
			kept := w.Consume(0, false)
			require.True(t, w.holds("SECRET"))
			w.pass(maxDeadAge*3/4 - w.Clock.Since(began))
			require.False(t, w.holds("SECRET"))
			require.Equal(t, kept, w.Consume(0, false))
			require.Zero(t, w.pass(maxDeadAge), "nothing is copied again")
			_, known := w.storage()
			require.Zero(t, known.Dead)
		})
	}
}

func TestErasedRecordsStayInTheirAbortedTransaction(t *testing.T) {
	for codec := range uint8(len(mergetest.Compressors)) {
		w := newCompacted(t, 1, 1<<20, nil)
		w.merger.config.MaxDeadAge = maxDeadAge
		w.Send(mergetest.SendOptions{}, mergetest.Put("before", "1"))
		w.Send(mergetest.SendOptions{Transaction: "t", Codec: codec},
			mergetest.Put("a", "1"), mergetest.Put("b", "2"), mergetest.Put("c", "3"))
		w.EndTransaction("t", false)
		last := w.Send(mergetest.SendOptions{}, mergetest.Put("after", "4"))
		w.Send(mergetest.SendOptions{Inline: true}, mergetest.Put("inline", "5"))
		require.NoError(t, w.gather())
		w.deleteBelow(2, 0)
		all := w.Consume(0, false)
		require.Positive(t, w.pass(maxDeadAge))
		require.Equal(t, all, w.Consume(0, false))
		require.Equal(t, last[0], w.Consume(0, true)[0])
		batches, _ := w.Stored(0, 2, false)
		require.EqualValues(t, 2, batches[0].Count())
	}
}

func TestAnUnreadableRowKeepsItsObjectAndNoOther(t *testing.T) {
	w := newReclaiming(t, 100, 0)
	w.fill()
	w.deleteBelow(-1, sequence(1, 1)[:99]...)
	w.clean()
	damaged := w.Found(0)[0]
	content := w.Content(damaged.ObjectKey)
	content[damaged.ByteOffset+100]++
	w.PutObject(damaged.ObjectKey, content)
	require.Equal(t, 99*1000-damaged.ByteSize, w.pass(retryDamagedAfter))
	require.EqualValues(t, 1, testutil.ToFloat64(w.merger.metrics.unmovable))
	content[damaged.ByteOffset+100]--
	w.PutObject(damaged.ObjectKey, content)
	require.Equal(t, damaged.ByteSize, w.pass(reclaimWindow))
	w.Verify(0, 0)
}

func TestRowsThatGoWhileTheyAreCopiedLeaveNoObject(t *testing.T) {
	w := newReclaiming(t, 100, 0)
	w.fill()
	w.deleteBelow(-1, sequence(1, 1)[:99]...)
	w.merger.transfer.Objects = &mergetest.PutHook{Store: w.Objects, Before: func() { w.deleteBelow(-1, 0) }}
	w.pass(reclaimWindow)
	bucket, _ := w.storage()
	require.Zero(t, bucket)
}

func TestBrokersShareTheReclaiming(t *testing.T) {
	c := newZones(t, 1, 1, 1)
	c.run(3, sparse)
	c.run(3, nil)
	for p := range partitions {
		if p%10 > 0 {
			c.deleteBelow(-1, p)
		}
	}
	c.run(settleAges+2, nil)
	c.clean()
	bucket, known := c.storage()
	require.Equal(t, known.Live, bucket)
	require.EqualValues(t, bucket, c.sum(func(m *metrics) float64 { return testutil.ToFloat64(m.movedBytes) }))
	for i, m := range c.mergers {
		require.Positive(t, testutil.ToFloat64(m.metrics.moved), "broker %d", i)
	}
}
