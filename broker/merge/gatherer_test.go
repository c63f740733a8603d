package merge

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

func (w *world) Settings() ops.Settings {
	s := ops.DefaultSettings()
	s.InlineBytes = ops.DefaultInlineBytes
	return s
}

func (w *world) ExpireGathered(_ context.Context, r *ops.ExpireGatheredRequest, _ ...api.Option) (*ops.ExpireGatheredResponse, error) {
	return w.do(r).(*ops.ExpireGatheredResponse), nil
}

func (w *world) inline(times, size int, partitions ...int) {
	for range times {
		w.do(w.file(fmt.Sprint(prefix, "inline/", w.commits), size, 0, partitions...))
	}
}

// gather is a cycle after so long.
func (w *world) gather(after time.Duration) GatherTotals { return w.gatherBy(w, after) }

func (w *world) gatherBy(plane GatherPlane, after time.Duration) GatherTotals {
	w.clock.Advance(after)
	g := NewGatherer(DefaultGatherConfig(), plane, w.read, w.objects, func() string { return prefix }, worker.Deps{Clock: w.clock})
	totals, err := g.cycle(w.t.Context(), false)
	require.NoError(w.t, err)
	return totals
}

func TestGatheringLeavesOneRowAPartition(t *testing.T) {
	w := newWorld(t, 2, nil)
	w.inline(600, 100, 1, 0)
	require.Zero(t, w.gather(59*time.Second))
	w.clock.Advance(time.Second)
	require.Zero(t, w.once(), "the merger has no object to read them from")
	require.Equal(t, GatherTotals{Objects: 1, Bytes: 120_000, Replaced: 1200}, w.gather(0))
	for p := range 2 {
		require.EqualValues(t, 1, w.rows(p))
		w.verify(p, 0)
	}
	require.Equal(t, GatherTotals{Forgotten: 600}, w.gather(11*time.Minute))
}

func TestBacklogIsGatheredInBoundedObjects(t *testing.T) {
	w := newWorld(t, 1, nil)
	w.inline(200, 64<<10, 0)
	require.Equal(t, GatherTotals{Objects: 2, Bytes: 200 << 16, Replaced: 200}, w.gather(0))
	w.verify(0, 0)
}

// countedPuts holds each put until a number of them is under way.
type countedPuts struct {
	objectstore.Store
	together *sync.WaitGroup
}

func (c countedPuts) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	c.together.Done()
	c.together.Wait()
	return c.Store.Put(ctx, key, body, size)
}

func TestObjectsOfABacklogArePutAtOnce(t *testing.T) {
	w := newWorld(t, 2, nil)
	for range 3 {
		w.inline(16, 256<<10, 0, 1)
		w.commit(100, 1)
	}
	puts := countedPuts{w.objects, new(sync.WaitGroup)}
	puts.together.Add(3)
	w.objects = puts
	require.Equal(t, GatherTotals{Objects: 3, Bytes: 24 << 20, Replaced: 96}, w.gather(0))
	w.verify(0, 0)
	w.verify(1, 0)
}

// fewBatches takes short requests only.
type fewBatches struct{ *world }

func (f fewBatches) Settings() ops.Settings {
	s := f.world.Settings()
	s.Limits.Batches = 3
	return s
}

func TestInlineBatchesBetweenThoseInObjects(t *testing.T) {
	w := newWorld(t, 1, nil)
	for i := range 7 {
		w.commitTo(fmt.Sprint("another broker/", i), 100, 0, 0)
	}
	for range 3 {
		w.inline(2, 100, 0)
		w.commit(100, 0)
	}
	require.Len(t, w.found(0), 7, "who does not ask for inline batches gets none behind them")
	require.EqualValues(t, 600, w.gatherBy(fewBatches{w}, time.Minute).Bytes)
	require.Len(t, w.found(0), 14, "ten stay; of three pairs the last is parted by the end of a request")
	w.verify(0, 0)
}

func TestPartitionThatIsCutMeanwhileWaitsARound(t *testing.T) {
	w := newWorld(t, 2, nil)
	w.inline(300, 100, 0, 1)
	w.objects = &putHook{w.objects, func() { w.do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: topic, Offset: 5}}}) }}
	require.Equal(t, GatherTotals{Objects: 2, Bytes: 89_500, Replaced: 595, Refused: 2}, w.gather(time.Minute))
	w.verify(0, 5)
	w.verify(1, 0)
}

func TestObjectThatNothingWentIntoIsDeleted(t *testing.T) {
	w := newWorld(t, 1, nil)
	w.inline(3, 100, 0)
	w.objects = &putHook{w.objects, func() { w.do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: topic, Offset: 3}}}) }}
	require.Equal(t, GatherTotals{Refused: 1}, w.gather(time.Minute))
	require.NoError(t, w.objects.List(t.Context(), "", "", func(o objectstore.Object) bool {
		t.Error("left:", o.Key)
		return true
	}))
}

func TestTopicInTheTrashIsGathered(t *testing.T) {
	w := newWorld(t, 1, nil)
	w.inline(3, 100, 0)
	w.do(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{topic}})
	require.EqualValues(t, 3, w.gather(time.Minute).Replaced)
	w.do(&ops.UndeleteTopicRequest{TopicID: topic})
	w.verify(0, 0)
}

func TestGatheredRecordsKeepTheTimeOfTheirCommit(t *testing.T) {
	w := newWorld(t, 1, nil)
	at := w.clock.Now().UnixMilli()
	w.do(w.file("inline", 100, store.TimestampTypeLogAppend, 0))
	w.gather(time.Minute)
	content, err := objectstore.GetRange(t.Context(), w.objects, w.found(0)[0].ObjectKey, 0, 100)
	require.NoError(t, err)
	require.EqualValues(t, at, recordbatch.Batch(content).MaxTimestamp())
}

func TestDamagedInlineBatchIsGatheredAloneAndUnchanged(t *testing.T) {
	w := newWorld(t, 1, nil)
	var damaged []byte
	for i := range 5 {
		r := w.file(fmt.Sprint(prefix, "inline/", i), 100, store.TimestampTypeLogAppend, 0)
		if i == 2 {
			r.Bytes[70] ^= 1
			damaged = r.Bytes
		}
		w.do(r)
	}
	require.EqualValues(t, 5, w.gather(time.Minute).Replaced)
	found := w.found(0)
	require.Len(t, found, 3)
	require.Equal(t, damaged, w.content(found[1].ObjectKey)[found[1].ByteOffset:][:found[1].ByteSize])
	w.verify(0, 3)
}

func TestForeignInlineBytesStillBecomeOneRow(t *testing.T) {
	w := newWorld(t, 1, nil)
	for i := range 5 {
		r := w.file(fmt.Sprint("others/", i), 100, 0, 0)
		clear(r.Bytes)
		w.do(r)
	}
	require.EqualValues(t, 500, w.gather(time.Minute).Bytes)
	require.EqualValues(t, 1, w.rows(0))
}
