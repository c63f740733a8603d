package gather

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/worker"
)

type world struct{ *mergetest.World }

func newWorld(t *testing.T, partitions int) *world { return &world{mergetest.New(t, partitions)} }

// gather advances the clock and runs one background cycle.
func (w *world) gather(after time.Duration) Totals { return w.gatherBy(w, after) }

func (w *world) gatherBy(plane ControlPlane, after time.Duration) Totals {
	w.Clock.Advance(after)
	g := New(DefaultConfig(), plane, w.Read, w.Objects, w.KeyPrefix, worker.Deps{Clock: w.Clock})
	totals, err := g.cycle(w.T.Context(), false)
	require.NoError(w.T, err)
	return totals
}

func TestGatheringLeavesOneRowAPartition(t *testing.T) {
	w := newWorld(t, 2)
	w.CommitInline(600, 100, 1, 0)
	require.Zero(t, w.gather(59*time.Second))
	w.Clock.Advance(time.Second)
	require.Equal(t, Totals{Objects: 1, Bytes: 120_000, Replaced: 1200}, w.gather(0))
	for p := range 2 {
		require.EqualValues(t, 1, w.Rows(p))
		w.Verify(p, 0)
	}
	require.Equal(t, Totals{Forgotten: 600}, w.gather(11*time.Minute))
}

func TestBacklogIsGatheredInBoundedObjects(t *testing.T) {
	w := newWorld(t, 1)
	w.CommitInline(200, 64<<10, 0)
	require.Equal(t, Totals{Objects: 2, Bytes: 200 << 16, Replaced: 200}, w.gather(0))
	w.Verify(0, 0)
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
	w := newWorld(t, 2)
	for range 3 {
		w.CommitInline(16, 256<<10, 0, 1)
		w.Commit(100, 1)
	}
	puts := countedPuts{w.Objects, new(sync.WaitGroup)}
	puts.together.Add(3)
	w.Objects = puts
	require.Equal(t, Totals{Objects: 3, Bytes: 24 << 20, Replaced: 96}, w.gather(0))
	w.Verify(0, 0)
	w.Verify(1, 0)
}

// fewBatches takes short requests only.
type fewBatches struct{ *world }

func (f fewBatches) Settings() ops.Settings {
	s := f.world.Settings()
	s.Limits.Batches = 3
	return s
}

func TestInlineBatchesBetweenThoseInObjects(t *testing.T) {
	w := newWorld(t, 1)
	for i := range 7 {
		w.CommitTo(fmt.Sprint("another broker/", i), 100, 0, 0)
	}
	for range 3 {
		w.CommitInline(2, 100, 0)
		w.Commit(100, 0)
	}
	require.Len(t, w.Found(0), 7, "who does not ask for inline batches gets none behind them")
	require.EqualValues(t, 600, w.gatherBy(fewBatches{w}, time.Minute).Bytes)
	require.Len(t, w.Found(0), 14, "ten stay; of three pairs the last is parted by the end of a request")
	w.Verify(0, 0)
}

func TestPartitionThatIsCutMeanwhileWaitsARound(t *testing.T) {
	w := newWorld(t, 2)
	w.CommitInline(300, 100, 0, 1)
	w.Objects = &mergetest.PutHook{Store: w.Objects, Before: func() {
		w.Do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: mergetest.Topic, Offset: 5}}})
	}}
	require.Equal(t, Totals{Objects: 2, Bytes: 89_500, Replaced: 595, Refused: 2}, w.gather(time.Minute))
	w.Verify(0, 5)
	w.Verify(1, 0)
}

func TestObjectThatNothingWentIntoIsDeleted(t *testing.T) {
	w := newWorld(t, 1)
	w.CommitInline(3, 100, 0)
	w.Objects = &mergetest.PutHook{Store: w.Objects, Before: func() {
		w.Do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: mergetest.Topic, Offset: 3}}})
	}}
	require.Equal(t, Totals{Refused: 1}, w.gather(time.Minute))
	require.NoError(t, w.Objects.List(t.Context(), "", "", func(o objectstore.Object) bool {
		t.Error("left:", o.Key)
		return true
	}))
}

func TestTopicInTheTrashIsGathered(t *testing.T) {
	w := newWorld(t, 1)
	w.CommitInline(3, 100, 0)
	w.Do(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{mergetest.Topic}})
	require.EqualValues(t, 3, w.gather(time.Minute).Replaced)
	w.Do(&ops.UndeleteTopicRequest{TopicID: mergetest.Topic})
	w.Verify(0, 0)
}

func TestGatheredRecordsKeepTheTimeOfTheirCommit(t *testing.T) {
	w := newWorld(t, 1)
	at := w.Clock.Now().UnixMilli()
	w.Do(w.File("inline", 100, store.TimestampTypeLogAppend, 0))
	w.gather(time.Minute)
	content, err := objectstore.GetRange(t.Context(), w.Objects, w.Found(0)[0].ObjectKey, 0, 100)
	require.NoError(t, err)
	require.EqualValues(t, at, recordbatch.Batch(content).MaxTimestamp())
}

func TestDamagedInlineBatchIsGatheredAloneAndUnchanged(t *testing.T) {
	w := newWorld(t, 1)
	var damaged []byte
	for i := range 5 {
		r := w.File(fmt.Sprint(mergetest.Prefix, "inline/", i), 100, store.TimestampTypeLogAppend, 0)
		if i == 2 {
			r.Bytes[70] ^= 1
			damaged = r.Bytes
		}
		w.Do(r)
	}
	require.EqualValues(t, 5, w.gather(time.Minute).Replaced)
	found := w.Found(0)
	require.Len(t, found, 3)
	require.Equal(t, damaged, w.Content(found[1].ObjectKey)[found[1].ByteOffset:][:found[1].ByteSize])
	w.Verify(0, 3)
}

func TestForeignInlineBytesStillBecomeOneRow(t *testing.T) {
	w := newWorld(t, 1)
	for i := range 5 {
		r := w.File(fmt.Sprint("others/", i), 100, 0, 0)
		clear(r.Bytes)
		w.Do(r)
	}
	require.EqualValues(t, 500, w.gather(time.Minute).Bytes)
	require.EqualValues(t, 1, w.Rows(0))
}
