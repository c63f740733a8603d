package merge

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var mergeCommits = flag.Int("merge.commits", 10_000, "commits of TestAYearOfSmallCommits; 300000 take some minutes")

// A partition that gets a small batch a thousand times a second never has many rows, and few
// five minutes later.
func TestAYearOfSmallCommits(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: commits and merges thousands of rows")
	}
	w := newWorld(t, 1, nil)
	for i := range *mergeCommits {
		w.Commit(1024, 0)
		w.Clock.Advance(time.Millisecond)
		if i%10_000 == 9_999 {
			w.once()
			require.Less(t, w.Rows(0), int64(100_000))
		}
	}
	for range 30 {
		w.Clock.Advance(10 * time.Second)
		w.once()
	}
	t.Logf("%d commits: %d batches are left, %d objects were written", *mergeCommits, w.Rows(0), w.mergedObjects())
	require.LessOrEqual(t, w.Rows(0), int64(200))
	w.Verify(0, 0)
}

func TestMergesOldBatchesOfAllPartitions(t *testing.T) {
	w := newWorld(t, 3, nil)
	for range 100 {
		w.Commit(500, 0, 1, 2)
	}
	w.Commit(500, 1)
	require.Zero(t, w.once(), "they are too young")
	w.Clock.Advance(time.Minute)
	w.Commit(500, 0)
	require.Equal(t, Totals{Objects: 1, Bytes: 301 * 500, Replaced: 301, Merged: 3}, w.once())
	require.Equal(t, []int64{2, 1, 1}, []int64{w.Rows(0), w.Rows(1), w.Rows(2)})
	for p := range 3 {
		w.Verify(p, 0)
		w.Verify(p, 57)
	}
	require.Zero(t, w.once())
}

func TestLeavesWhatIsNotWorthIt(t *testing.T) {
	w := newWorld(t, 2, nil)
	for range sweepFiles - 1 {
		w.Commit(500, 0)
	}
	w.Clock.Advance(time.Hour)
	require.Zero(t, w.once(), "too few objects")
	require.Zero(t, w.merger.Lag())
	for range 8 {
		w.Commit(largeRow, 1)
	}
	w.Clock.Advance(time.Hour)
	require.Equal(t, Totals{Objects: 1, Bytes: 31 * 500, Replaced: 31, Merged: 1}, w.once(), "large rows are not copied")
	w.Verify(1, 0)
}

func TestMergesAroundALargeRow(t *testing.T) {
	w := newWorld(t, 1, nil)
	for i := range 200 {
		size := 500
		if i == 70 {
			size = 5 << 20
		}
		w.Commit(size, 0)
	}
	w.Clock.Advance(time.Hour)
	require.EqualValues(t, 199, w.once().Replaced)
	require.EqualValues(t, 3, w.Rows(0))
	require.Zero(t, w.Bucket.Gets[mergetest.SourceKey(70)])
	w.Verify(0, 0)
}

func TestObjectsOfAFormerClusterAreMergedAndForeignOnesAreNot(t *testing.T) {
	w := newWorld(t, 2, nil)
	for i := range 40 {
		w.CommitTo(fmt.Sprintf("%032x/1700000000000-0123456789abcdef/%010d", 7, i), 500, 0, 0)
		w.CommitTo(fmt.Sprint("others/", i), 500, 0, 1)
		w.Commit(500, 0, 1)
	}
	w.Clock.Advance(time.Hour)
	foreign := w.Found(1)
	require.Equal(t, Totals{Objects: 1, Bytes: 80 * 500, Replaced: 80, Merged: 1}, w.once())
	require.Equal(t, foreign, w.Found(1))
	require.Zero(t, w.merger.Lag(), "rows behind foreign ones are not due")
	w.Verify(0, 0)

	m := New(DefaultConfig(), w, w.Read, w.Bucket, func() string { return fmt.Sprintf("%032x/", 8) }, w.Deps())
	require.True(t, ops.IsBrokerKey(m.swapper.NextKey()))
}

// One commit in ten seconds passes through all levels, and the last takes only full runs.
func TestTrickleReachesTheLastLevel(t *testing.T) {
	w := newWorld(t, 1, nil)
	for range drainRows + 10 {
		w.Commit(100, 0)
	}
	for range 2 { // as if each were what a sweep had left
		for _, b := range w.Found(0) {
			w.Do(&ops.MergeBatchesRequest{ObjectKey: "none", Batches: []ops.MergeBatch{
				{TopicID: mergetest.Topic, FirstBatchID: b.BatchID, Replaced: 1, ByteOffset: rewrite.None, ByteSize: b.ByteSize}}})
		}
	}
	w.Clock.Advance(time.Hour)
	require.EqualValues(t, drainRows, w.once().Replaced)
	require.Equal(t, []int64{10, 1}, []int64{w.RowsOfLevel(2), w.RowsOfLevel(3)})
	w.Verify(0, 0)
}

func TestCrowdedPartitionIsMergedAtAnyPrice(t *testing.T) {
	large := &ops.PartitionToMerge{LogBatches: maxLogRows, LogBytes: maxLogRows * largeRow}
	require.False(t, worthDraining(2, large))
	large.LogBatches++
	require.True(t, worthDraining(2, large))
	two := run{rows: []rewrite.Row{{BatchToMerge: &ops.BatchToMerge{Magic: 2}}, {}}, bytes: rewrite.RowBytes}
	require.True(t, two.worthCopying(2))
	require.False(t, two.worthCopying(1))
}

// limited is a control plane with small limits.
type limited struct{ *world }

func (l limited) Settings() ops.Settings {
	s := l.world.Settings()
	s.Limits.Batches, s.Limits.ListedMaximum, s.Limits.AnswerRows = 4, 7, 15
	return s
}

func TestSmallLimitsOnlyTakeMoreRequests(t *testing.T) {
	w := newWorld(t, 10, nil)
	for range 100 {
		w.Commit(100, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	}
	w.Clock.Advance(time.Hour)
	w.merger.planner = statePlanner{w.Read, limited{w}.Settings().Limits}
	totals := w.once()
	require.GreaterOrEqual(t, 4*totals.Objects, totals.Merged)
	require.Less(t, w.RowsOfLevel(0), int64(10*sweepFiles))
	for p := range 10 {
		w.Verify(p, 0)
	}
}

// Records that got the time of their commit say it themselves once they are merged.
func TestAppendTimesAreKept(t *testing.T) {
	w := newWorld(t, 1, nil)
	began := w.Clock.Now().UnixMilli()
	for i := range 40 {
		w.CommitTo(fmt.Sprint(mergetest.Prefix, i), 100, store.TimestampTypeLogAppend, 0)
		w.Clock.Advance(time.Second)
	}
	w.Clock.Advance(time.Minute)
	w.once()
	found := w.Found(0)
	require.Len(t, found, 1)
	require.EqualValues(t, 0, found[0].TimestampType)
	require.Equal(t, began+39_000, found[0].BatchMaxTimestamp)
	content, err := objectstore.GetRange(t.Context(), w.Objects, found[0].ObjectKey, found[0].ByteOffset, found[0].ByteSize)
	require.NoError(t, err)
	for i := range 40 {
		b := content[100*i:][:100]
		var read kmsg.RecordBatch
		require.NoError(t, read.ReadFrom(b))
		require.Equal(t, began+1000*int64(i), read.FirstTimestamp)
		require.Equal(t, began+1000*int64(i), read.MaxTimestamp)
		require.True(t, recordbatch.Batch(b).Intact())
		require.EqualValues(t, 1<<3, read.Attributes, "the time of the append")
	}
	w.Verify(0, 0)
}

func TestObjectsThatNobodyKnowsGo(t *testing.T) {
	for name, c := range map[string]struct {
		problems []error
		objects  int // that are left
		merged   bool
	}{
		"refused for good":   {[]error{ops.Errorf(ops.Internal, "no")}, 0, false},
		"away for a while":   {[]error{ops.Errorf(ops.NoLeader, "none")}, 1, true},
		"the answer is lost": {[]error{mergetest.ErrResponseLost}, 1, true},
		"no answer is ever heard": {
			[]error{mergetest.ErrResponseLost, mergetest.ErrResponseLost, mergetest.ErrResponseLost,
				mergetest.ErrResponseLost, mergetest.ErrResponseLost}, 1, true,
		},
		"away until nobody asks": {
			[]error{mergetest.ErrNoLeader, mergetest.ErrNoLeader, mergetest.ErrNoLeader, mergetest.ErrNoLeader, mergetest.ErrNoLeader},
			0, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, nil)
			for range 50 {
				w.Commit(500, 0)
			}
			w.Clock.Advance(time.Minute)
			w.Injected["merge-batches"] = c.problems
			done := make(chan struct{})
			go func() {
				defer close(done)
				_, _ = w.merger.RunOnce(t.Context())
			}()
			w.AdvanceUntil(done)
			require.Equal(t, c.objects, w.mergedObjects())
			require.Equal(t, c.merged, w.Rows(0) == 1)
			w.Verify(0, 0)
		})
	}
}

// What is cut while an object is written is not merged, and the object goes.
func TestBatchesCutMeanwhile(t *testing.T) {
	w := newWorld(t, 1, nil)
	for range 50 {
		w.Commit(500, 0)
	}
	w.Clock.Advance(time.Minute)
	w.merger.transfer.Objects = &mergetest.PutHook{Store: w.Objects, Before: func() {
		w.Do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: mergetest.Topic, Partition: 0, Offset: 3}}})
	}}
	require.Equal(t, Totals{Refused: 1}, w.once())
	require.Zero(t, w.mergedObjects())
	require.Equal(t, int64(47), w.once().Replaced)
	w.Verify(0, 3)
}

func TestPaceIsBounded(t *testing.T) {
	w := newWorld(t, 1, func(c *Config) { c.MaxBytesPerSecond = 1000 })
	for range 50 {
		w.Commit(500, 0)
	}
	w.Clock.Advance(time.Minute)
	began, done := w.Clock.Now(), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = w.merger.RunOnce(t.Context())
	}()
	w.AdvanceUntil(done)
	require.GreaterOrEqual(t, w.Clock.Since(began), 25*time.Second)
}

func TestConfigNamesTheField(t *testing.T) {
	for field, change := range map[string]func(*Config){
		"Interval": func(c *Config) { c.Interval = 0 }, "MinAge": func(c *Config) { c.MinAge = -1 },
		"MaxBytesPerSecond": func(c *Config) { c.MaxBytesPerSecond = -1 }, "MaxObjectBytes": func(c *Config) { c.MaxObjectBytes = 1 },
	} {
		c := DefaultConfig()
		require.NoError(t, c.Validate())
		change(&c)
		require.ErrorContains(t, c.Validate(), field+": ")
	}
}

// planner returns a planner that reads the world's state.
func (w *world) planner() statePlanner { return statePlanner{w.Read, w.Settings().Limits} }
