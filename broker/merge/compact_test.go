package merge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const ampleTable = 1 << 20

// distinct is records whose keys count from a number.
func distinct(from, n, valueBytes int) (records []record) {
	for i := range n {
		records = append(records, put(fmt.Sprint(from+i), strings.Repeat("v", valueBytes)))
	}
	return records
}

func TestATombstoneStaysFromTheEndOfItsPass(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"), put("b", "1"), tombstone("a"), put("b", ""), tombstone("c"))
	w.clock.Advance(10 * keepTombstones)
	w.compact()
	w.shows("2:a=<null> 3:b= 4:c=<null>")
	w.clock.Advance(keepTombstones - time.Minute)
	require.Zero(t, w.compact().Passes)
	w.clock.Advance(time.Minute)
	require.EqualValues(t, 1, w.compact().Removed)
	w.shows("3:b= 4:c=<null>")
	w.clock.Advance(10 * keepTombstones)
	require.Zero(t, w.compact().Passes, "the last record stays, and does not make the log due")
}

func TestOnlyCommittedRecordsReplaceOthers(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"), put("b", "1"), put("c", "1"))
	w.send(sending{transaction: "x"}, put("a", "aborted"))
	w.send(sending{transaction: "y"}, put("b", "committed"))
	w.end("x", false)
	w.end("y", true)
	w.send(sending{transaction: "x"}, put("c", "open"))
	w.compact()
	w.shows("0:a=1 2:c=1 4:b=committed")
	w.end("x", true)
	w.compact()
	w.shows("0:a=1 4:b=committed 7:c=open")
	batches, response := w.stored(0, 0, true)
	require.Empty(t, response.AbortedTransactions)
	require.True(t, batches[len(batches)-1].IsControl(), "the last marker stays")
}

func TestManyRowsBecomeOneThroughBoundedEntries(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	for i := range 1000 {
		w.send(sending{inline: true}, put(fmt.Sprint(i%2), fmt.Sprint(i)))
	}
	before := w.index
	require.Equal(t, int64(998), w.compact().Removed)
	require.EqualValues(t, 1+4, w.index-before, "entries")
	require.EqualValues(t, 1, w.rows(0))
	w.shows("998:0=998 999:1=999")
}

func TestSmallPartitionsShareTheirGetsAndTheirObject(t *testing.T) {
	const partitions, objects = 100, 5
	w := newCompacted(t, partitions, ampleTable, nil)
	for n := range objects {
		r, body := &ops.CommitFileRequest{ObjectKey: sourceKey(n), Format: 1}, []byte(nil)
		for p := range int32(partitions) {
			b := encodeBatch(t, kmsg.RecordBatch{}, []record{put("k", fmt.Sprint(n))})
			r.Batches, body = append(r.Batches, ops.PlainBatch(topic, p, 1).At(int64(len(body)), int64(len(b)))), append(body, b...)
		}
		r.FileSize = int64(len(body))
		w.putObject(r.ObjectKey, body)
		w.do(r)
	}
	totals := w.compact()
	require.Equal(t, CompactTotals{Passes: partitions, Removed: partitions * (objects - 1), Objects: 1, Bytes: totals.Bytes}, totals)
	_, gets := w.bucket.counts()
	require.Equal(t, objects, gets)
	require.Equal(t, "[4:k=4]", fmt.Sprint(w.consume(partitions-1, true)))
}

func TestAFullRowThatLosesNothingStays(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	for row := range 3 {
		w.send(sending{}, distinct(row*3000, 3000, 1000)...)
	}
	require.Equal(t, CompactTotals{Passes: 1}, w.compact())
	w.send(sending{}, put("4000", "new"))
	require.EqualValues(t, 1, w.compact().Removed)
	rows := w.found(0)
	require.Equal(t, []string{sourceKey(0), sourceKey(2)}, []string{rows[0].ObjectKey, rows[2].ObjectKey})
	require.Len(t, w.consume(0, true), 9000)
}

func TestReadsAreLinearWhateverTheKeys(t *testing.T) {
	for _, keys := range []int{2000, 20_000} { // 5 and 50 tables
		w := newCompacted(t, 1, 400*27, nil)
		w.compactor.sizes = compactSizes{window: 64 << 10, row: 16 << 10, object: 128 << 10, items: 100}
		for round := range 2 {
			for from := 0; from < keys; from += 100 {
				w.send(sending{}, distinct(from, 100, 100+round)...)
			}
			size, before := w.log(0).ByteSize, testutil.ToFloat64(w.compactor.metrics.read)
			totals := w.compact()
			require.Equal(t, [2]int64{1, int64(round * keys)}, [2]int64{totals.Passes, totals.Removed})
			require.Less(t, testutil.ToFloat64(w.compactor.metrics.read)-before, 2.3*float64(size), "%d keys", keys)
		}
		require.Len(t, w.consume(0, true), keys)
		require.Positive(t, testutil.ToFloat64(w.compactor.metrics.spilled))
		w.compactedObjects()
	}
}

func TestDamagedScratchObjectsLoseNothing(t *testing.T) {
	w := newCompacted(t, 1, MinCompactMemory, nil)
	w.send(sending{}, distinct(0, 50, 1)...)
	w.bucket.fault = func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if !strings.Contains(key, "compacted/") {
			return nil, nil
		}
		return io.NopCloser(strings.NewReader(strings.Repeat("\x01", 1000))), nil
	}
	_, err := w.tryCompact()
	require.ErrorContains(t, err, "is corrupt")
	require.Zero(t, w.compactedObjects())
	w.bucket.fault = nil
	require.EqualValues(t, 1, w.compact().Passes)
	require.Len(t, w.consume(0, true), 50)
}

func TestNoTombstoneOrMarkerGoesBehindWhatCannotBeRead(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"), put("b", "1"))
	w.send(sending{transaction: "x"}, put("c", "aborted"))
	w.send(sending{}, put("a", "lost"), tombstone("b"))
	w.end("x", false)
	w.send(sending{}, tombstone("a"), put("d", "1"), put("d", "2"))
	lost := func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if key == sourceKey(1) || key == sourceKey(2) {
			return nil, objectstore.ErrNotFound
		}
		return nil, nil
	}
	w.bucket.fault = lost
	require.EqualValues(t, 2, w.compact().Unreadable)
	require.Zero(t, w.compact().Passes, "damage does not keep a log due")
	w.clock.Advance(2 * keepTombstones)
	require.Equal(t, CompactTotals{Unreadable: 1}, w.compact(), "but the first of it is tried again")
	w.send(sending{}, put("d", "3"))
	w.compact()
	w.shows("1:b=1 3:a=lost 4:b=<null> 6:a=<null> 9:d=3")

	w.bucket.fault = nil
	w.send(sending{}, put("d", "4"))
	w.compact()
	w.shows("4:b=<null> 6:a=<null> 10:d=4")
	w.clock.Advance(keepTombstones)
	w.compact()
	w.shows("10:d=4")
}

// The worker that takes over can read the row, but its keys are missing from what the first one has swapped.
func TestAPassThatIsTakenOverKnowsWhatWasNotRead(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.compactor.sizes = compactSizes{window: 4 << 10, row: 200, object: 200, items: 1}
	w.send(sending{}, put("a", "1"))
	w.send(sending{}, distinct(0, 1, 300)...)
	w.send(sending{}, put("y", "1"))
	w.send(sending{}, tombstone("a"))
	w.send(sending{}, put("z", "1"))
	w.bucket.fault = func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if key == sourceKey(3) {
			return nil, objectstore.ErrNotFound
		}
		return nil, nil
	}
	swaps := 0
	w.beforeSwap = func() error {
		if swaps++; swaps > 1 {
			return errKilled
		}
		return nil
	}
	_, err := w.tryCompact()
	require.ErrorIs(t, err, errKilled)
	w.bucket.fault, w.beforeSwap, w.compactor.sizes = nil, nil, defaultCompactSizes // which joins the tombstone with its neighbours
	for range 3 {
		require.EqualValues(t, 1, w.compact().Passes)
		w.clock.Advance(2 * keepTombstones)
	}
	require.NotContains(t, fmt.Sprint(w.consume(0, true)), "a=")
}

func TestAnExpiredTombstoneDoesNotBypassTheRatio(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, map[string]string{"min.cleanable.dirty.ratio": "0.5", "delete.retention.ms": "1"})
	w.send(sending{}, append([]record{tombstone("a")}, distinct(0, 100, 100)...)...)
	passes := int64(0)
	for i := range 10 {
		passes += w.compact().Passes
		w.send(sending{}, tombstone(fmt.Sprint(i)), put("b", "1"))
	}
	require.EqualValues(t, 2, passes)
}

func TestRetentionLeavesAGapAsLongAsItsRecords(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, map[string]string{"cleanup.policy": "compact,delete"})
	w.send(sending{}, distinct(0, 10, 1)...)
	w.send(sending{}, distinct(0, 3000, 1000)...)
	w.compact()
	retain := &ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{
		TopicID: topic, RetentionBytes: -1, RetentionMs: time.Hour.Milliseconds(),
	}}}
	w.do(retain)
	require.Zero(t, w.log(0).LogStartOffset)
	w.clock.Advance(time.Hour)
	w.do(retain)
	require.EqualValues(t, 3010, w.log(0).LogStartOffset)
}

func TestBatchesThatCannotBeDecodedStay(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"))
	lying := sealed(append(encodeBatch(t, kmsg.RecordBatch{}, []record{put("a", "2")}), 0))
	w.commitBytes(lying, ops.PlainBatch(topic, 0, 1), false)
	w.send(sending{}, put("b", "1"), put("b", "2"))
	totals := w.compact()
	require.Equal(t, [2]int64{1, 1}, [2]int64{totals.Removed, totals.Unreadable})
	batches, _ := w.stored(0, 0, false)
	require.Equal(t, lying[8:], []byte(batches[1][8:]))
	require.EqualValues(t, 1, batches[0].Count())
}

func TestObjectsOfOtherBrokersAreNotRead(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.do(&ops.CommitFileRequest{
		ObjectKey: "other/1", Format: 1, FileSize: 70, Batches: []ops.CommitBatch{ops.PlainBatch(topic, 0, 2).At(0, 70)},
	})
	w.send(sending{}, put("a", "1"), put("a", "2"))
	totals := w.compact()
	require.Equal(t, [2]int64{1, 1}, [2]int64{totals.Removed, totals.Unreadable})
	require.Equal(t, "other/1", w.found(0)[0].ObjectKey)
	require.Zero(t, w.bucket.gets["other/1"])
}

func TestNoBatchSpansMoreOffsetsThanItsHeaderCanSay(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"))
	for range 3 {
		w.commitBytes(recordbatch.AppendGap(nil, math.MaxInt32), ops.PlainBatch(topic, 0, math.MaxInt32), false)
	}
	w.send(sending{}, put("b", "1"))
	w.compact()
	w.shows(fmt.Sprintf("0:a=1 %d:b=1", 3*math.MaxInt32+1))
}

func TestJoinedBatchesKeepToMaxMessageBytes(t *testing.T) {
	for codec := range uint8(len(compressors)) {
		w := newCompacted(t, 1, ampleTable, map[string]string{"max.message.bytes": "1000"})
		for i := range 100 {
			w.send(sending{codec: codec, inline: true}, distinct(i, 1, 50)...)
		}
		w.compact()
		batches, _ := w.stored(0, 0, true)
		require.Less(t, len(batches), 12)
		for _, b := range batches {
			require.LessOrEqual(t, len(b), 1000)
		}
	}
}

func TestOldKeysExpireThoughRowsAreJoined(t *testing.T) {
	for timestamp, rows := range map[int64]int64{0: 10, recordbatch.NoTimestamp: 30} {
		w := newCompacted(t, 1, ampleTable,
			map[string]string{"cleanup.policy": "compact,delete", "retention.ms": fmt.Sprint(10 * time.Hour.Milliseconds())})
		for i := range 30 { // each pass could join the next record, and so make the row younger
			w.send(sending{}, record{key: new(fmt.Sprint(i)), value: new("v"), time: timestamp})
			w.compact()
			w.clock.Advance(25 * time.Minute)
		}
		require.Equal(t, rows, w.rows(0))
		w.do(&ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{
			TopicID: topic, RetentionBytes: -1, RetentionMs: 10 * time.Hour.Milliseconds(),
		}}})
		require.InDelta(t, 6, w.log(0).LogStartOffset, 1)
	}
}

func TestNoBatchSpansTheStartOfALeaderEpoch(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"), put("b", "1"))
	require.NoError(t, w.state.Update(func(tx *store.WriteTx) error {
		err := tx.SetLineage(store.Lineage{LeaderEpoch: 1})
		_, beginErr := tx.BeginLeaderEpoch(store.LogKey{}, 10)
		return errors.Join(err, beginErr)
	}))
	w.send(sending{}, put("b", "2"))
	w.compact()
	batches, _ := w.stored(0, 0, true)
	require.EqualValues(t, 2, batches[len(batches)-1].BaseOffset())
	w.shows("0:a=1 2:b=2")
}

func TestARowThatWasGatheredDuringThePassIsCut(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{inline: true}, put("a", "1"), put("a", "2"))
	w.beforeSwap = func() error {
		w.send(sending{inline: true}, put("a", "3"))
		return w.gather()
	}
	require.EqualValues(t, 1, w.compact().Passes)
	w.shows("1:a=2 2:a=3")
	w.beforeSwap = nil
	w.compact()
	w.shows("2:a=3")
}

func TestALongPassKeepsItsLeaseAndShowsTheDelay(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.send(sending{}, put("a", "1"), put("a", "2"))
	w.beforeSwap = func() error {
		for range 8 {
			if err := w.clock.BlockUntilContext(t.Context(), 1); err != nil {
				return err
			}
			w.clock.Advance(renewEvery)
		}
		other, err := w.BeginCompaction(t.Context(), &ops.BeginCompactionRequest{Logs: []ops.BeginCompaction{{TopicID: topic}}})
		if err == nil && (len(other.Passes) > 0 || w.compactor.Delay() < 8*renewEvery) {
			err = fmt.Errorf("passes of another worker: %v; delay: %v", other.Passes, w.compactor.Delay())
		}
		return err
	}
	require.EqualValues(t, 1, w.compact().Passes)
	w.compact()
	require.Zero(t, w.compactor.Delay())
}

func TestPacerSpreadsBytes(t *testing.T) {
	w := newWorld(t, 1, nil)
	p, began, done := rateLimiter{clock: w.clock, rate: 1000}, w.clock.Now(), make(chan struct{})
	go func() {
		defer close(done)
		for range 4 {
			_ = p.wait(t.Context(), 1000)
		}
	}()
	w.advanceUntil(done)
	require.GreaterOrEqual(t, w.clock.Since(began), 3*time.Second)
}
