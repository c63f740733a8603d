package merge

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger/objectstore"
	"github.com/cpnode/cpnode/store"
)

var mergeCommits = flag.Int("merge.commits", 10_000, "commits of TestAYearOfSmallCommits; 300000 take some minutes")

// A partition that gets a small batch a thousand times a second never has many rows, and few
// five minutes later.
func TestAYearOfSmallCommits(t *testing.T) {
	w := newWorld(t, 1, nil)
	for i := range *mergeCommits {
		w.commit(1024, 0)
		w.clock.Advance(time.Millisecond)
		if i%10_000 == 9_999 {
			w.once()
			require.Less(t, w.rows(0), int64(100_000))
		}
	}
	for range 30 {
		w.clock.Advance(10 * time.Second)
		w.once()
	}
	t.Logf("%d commits: %d batches are left, %d objects were written", *mergeCommits, w.rows(0), w.mergedObjects())
	require.LessOrEqual(t, w.rows(0), int64(200))
	w.verify(0, 0)
}

func TestMergesOldBatchesOfAllPartitions(t *testing.T) {
	w := newWorld(t, 3, nil)
	for range 100 {
		w.commit(500, 0, 1, 2)
	}
	w.commit(500, 1)
	require.Zero(t, w.once(), "they are too young")
	w.clock.Advance(time.Minute)
	w.commit(500, 0)
	require.Equal(t, Totals{Objects: 1, Bytes: 301 * 500, Replaced: 301, Merged: 3}, w.once())
	require.Equal(t, []int64{2, 1, 1}, []int64{w.rows(0), w.rows(1), w.rows(2)})
	for p := range 3 {
		w.verify(p, 0)
		w.verify(p, 57)
	}
	require.Zero(t, w.once())
}

func TestLeavesWhatIsNotWorthIt(t *testing.T) {
	w := newWorld(t, 4, nil)
	for range 31 {
		w.commit(500, 0)
	}
	for range 40 {
		w.commit(1<<20, 1)
		w.commitTo(fmt.Sprint("others/", w.commits), 500, 0, 2)
	}
	w.clock.Advance(time.Hour)
	require.Zero(t, w.once())
}

// A large batch, or one whose object is gone, stays in its object, and others are merged around it.
func TestMergesAroundBatchesThatStay(t *testing.T) {
	w := newWorld(t, 1, nil)
	for i := range 200 {
		size := 500
		if i == 70 {
			size = 5 << 20
		}
		w.commit(size, 0)
	}
	w.clock.Advance(time.Hour)
	gone := prefix + fmt.Sprintf("%09d", 130)
	content, err := objectstore.GetRange(t.Context(), w.objects, gone, 0, 500)
	require.NoError(t, err)
	require.NoError(t, w.objects.Delete(t.Context(), []string{gone})[0])
	_, err = w.merger.RunOnce(t.Context())
	require.ErrorContains(t, err, gone)
	require.EqualValues(t, 200, w.rows(0))
	require.Equal(t, int64(198), w.once().Replaced)
	require.EqualValues(t, 5, w.rows(0))
	w.putBack(gone, content)
	w.verify(0, 0)
}

// Records that got the time of their commit say it themselves once they are merged.
func TestAppendTimesAreKept(t *testing.T) {
	w := newWorld(t, 1, nil)
	began := w.clock.Now().UnixMilli()
	for i := range 40 {
		w.commitTo(fmt.Sprint(prefix, i), 100, store.TimestampTypeLogAppend, 0)
		w.clock.Advance(time.Second)
	}
	w.clock.Advance(time.Minute)
	w.once()
	found := w.found(0)
	require.Len(t, found, 1)
	require.EqualValues(t, 0, found[0].TimestampType)
	require.Equal(t, began+39_000, found[0].BatchMaxTimestamp)
	content, err := objectstore.GetRange(t.Context(), w.objects, found[0].ObjectKey, found[0].ByteOffset, found[0].ByteSize)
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
	w.verify(0, 0)
}

func TestObjectsThatNobodyKnowsGo(t *testing.T) {
	for name, c := range map[string]struct {
		problems []error
		objects  int // that are left
		merged   bool
	}{
		"refused for good":        {[]error{ops.Errorf(ops.Internal, "no")}, 0, false},
		"away for a while":        {[]error{ops.Errorf(ops.NoLeader, "none")}, 1, true},
		"the answer is lost":      {[]error{lostAnswer}, 1, true},
		"no answer is ever heard": {[]error{lostAnswer, lostAnswer, lostAnswer, lostAnswer, lostAnswer}, 1, true},
		"away until nobody asks":  {[]error{away, away, away, away, away}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, nil)
			for range 50 {
				w.commit(500, 0)
			}
			w.clock.Advance(time.Minute)
			w.problems["merge-batches"] = c.problems
			done := make(chan struct{})
			go func() {
				defer close(done)
				_, _ = w.merger.RunOnce(t.Context())
			}()
			w.advanceUntil(done)
			require.Equal(t, c.objects, w.mergedObjects())
			require.Equal(t, c.merged, w.rows(0) == 1)
			w.verify(0, 0)
		})
	}
}

// What is cut while an object is written is not merged, and the object goes.
func TestBatchesCutMeanwhile(t *testing.T) {
	w := newWorld(t, 1, nil)
	for range 50 {
		w.commit(500, 0)
	}
	w.clock.Advance(time.Minute)
	w.merger.objects = &meddler{Store: w.objects, before: func() {
		w.do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: topic, Partition: 0, Offset: 3}}})
	}}
	require.Equal(t, Totals{Refused: 1}, w.once())
	require.Zero(t, w.mergedObjects())
	require.Equal(t, int64(47), w.once().Replaced)
	w.verify(0, 3)
}

func TestPaceIsBounded(t *testing.T) {
	w := newWorld(t, 1, func(c *Config) { c.MaxBytesPerSecond = 1000 })
	for range 50 {
		w.commit(500, 0)
	}
	w.clock.Advance(time.Minute)
	began, done := w.clock.Now(), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = w.merger.RunOnce(t.Context())
	}()
	w.advanceUntil(done)
	require.GreaterOrEqual(t, w.clock.Since(began), 25*time.Second)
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
