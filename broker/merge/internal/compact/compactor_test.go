package compact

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

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/internal/base/byterate"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const ampleTable = 1 << 20

// distinct is records whose keys count from a number.
func distinct(from, n, valueBytes int) (records []mergetest.Record) {
	for i := range n {
		records = append(records, mergetest.Put(fmt.Sprint(from+i), strings.Repeat("v", valueBytes)))
	}
	return records
}

func TestATombstoneStaysFromTheEndOfItsPass(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"), mergetest.Put("b", "1"),
		mergetest.Tombstone("a"), mergetest.Put("b", ""), mergetest.Tombstone("c"))
	w.Clock.Advance(10 * mergetest.KeepTombstones)
	w.compact()
	w.RequireRecords("2:a=<null> 3:b= 4:c=<null>")
	w.Clock.Advance(mergetest.KeepTombstones - time.Minute)
	require.Zero(t, w.compact().Passes)
	w.Clock.Advance(time.Minute)
	require.EqualValues(t, 1, w.compact().Removed)
	w.RequireRecords("3:b= 4:c=<null>")
	w.Clock.Advance(10 * mergetest.KeepTombstones)
	require.Zero(t, w.compact().Passes, "the last record stays, and does not make the log due")
}

func TestOnlyCommittedRecordsReplaceOthers(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"), mergetest.Put("b", "1"), mergetest.Put("c", "1"))
	w.Send(mergetest.SendOptions{Transaction: "x"}, mergetest.Put("a", "aborted"))
	w.Send(mergetest.SendOptions{Transaction: "y"}, mergetest.Put("b", "committed"))
	w.EndTransaction("x", false)
	w.EndTransaction("y", true)
	w.Send(mergetest.SendOptions{Transaction: "x"}, mergetest.Put("c", "open"))
	w.compact()
	w.RequireRecords("0:a=1 2:c=1 4:b=committed")
	w.EndTransaction("x", true)
	w.compact()
	w.RequireRecords("0:a=1 4:b=committed 7:c=open")
	batches, response := w.Stored(0, 0, true)
	require.Empty(t, response.AbortedTransactions)
	require.True(t, batches[len(batches)-1].IsControl(), "the last marker stays")
}

func TestManyRowsBecomeOneThroughBoundedEntries(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	for i := range 1000 {
		w.Send(mergetest.SendOptions{Inline: true}, mergetest.Put(fmt.Sprint(i%2), fmt.Sprint(i)))
	}
	before := w.Index
	require.Equal(t, int64(998), w.compact().Removed)
	require.EqualValues(t, 1+4, w.Index-before, "entries")
	require.EqualValues(t, 1, w.Rows(0))
	w.RequireRecords("998:0=998 999:1=999")
}

func TestSmallPartitionsShareTheirGetsAndTheirObject(t *testing.T) {
	const partitions, objects = 100, 5
	w := newCompacted(t, partitions, ampleTable, nil)
	for n := range objects {
		r, body := &ops.CommitFileRequest{ObjectKey: mergetest.SourceKey(n), Format: 1}, []byte(nil)
		for p := range int32(partitions) {
			b := mergetest.EncodeBatch(t, kmsg.RecordBatch{}, []mergetest.Record{mergetest.Put("k", fmt.Sprint(n))})
			r.Batches, body = append(r.Batches, ops.PlainBatch(mergetest.Topic, p, 1).At(int64(len(body)), int64(len(b)))),
				append(body, b...)
		}
		r.FileSize = int64(len(body))
		w.PutObject(r.ObjectKey, body)
		w.Do(r)
	}
	totals := w.compact()
	require.Equal(t, Totals{Passes: partitions, Removed: partitions * (objects - 1), Objects: 1, Bytes: totals.Bytes}, totals)
	_, gets := w.Bucket.Counts()
	require.Equal(t, objects, gets)
	require.Equal(t, "[4:k=4]", fmt.Sprint(w.Consume(partitions-1, true)))
}

func TestAFullRowThatLosesNothingStays(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	for row := range 3 {
		w.Send(mergetest.SendOptions{}, distinct(row*3000, 3000, 1000)...)
	}
	require.Equal(t, Totals{Passes: 1}, w.compact())
	w.Send(mergetest.SendOptions{}, mergetest.Put("4000", "new"))
	require.EqualValues(t, 1, w.compact().Removed)
	rows := w.Found(0)
	require.Equal(t, []string{mergetest.SourceKey(0), mergetest.SourceKey(2)}, []string{rows[0].ObjectKey, rows[2].ObjectKey})
	require.Len(t, w.Consume(0, true), 9000)
}

func TestReadsAreLinearWhateverTheKeys(t *testing.T) {
	for _, keys := range []int{2000, 20_000} { // 5 and 50 tables
		w := newCompacted(t, 1, 400*27, nil)
		w.compactor.sizes = sizes{window: 64 << 10, row: 16 << 10, object: 128 << 10, items: 100}
		for round := range 2 {
			for from := 0; from < keys; from += 100 {
				w.Send(mergetest.SendOptions{}, distinct(from, 100, 100+round)...)
			}
			size, before := w.Log(0).ByteSize, testutil.ToFloat64(w.compactor.metrics.read)
			totals := w.compact()
			require.Equal(t, [2]int64{1, int64(round * keys)}, [2]int64{totals.Passes, totals.Removed})
			require.Less(t, testutil.ToFloat64(w.compactor.metrics.read)-before, 2.3*float64(size), "%d keys", keys)
		}
		require.Len(t, w.Consume(0, true), keys)
		require.Positive(t, testutil.ToFloat64(w.compactor.metrics.spilled))
		w.CompactedObjects()
	}
}

func TestDamagedScratchObjectsLoseNothing(t *testing.T) {
	w := newCompacted(t, 1, MinMemory, nil)
	w.Send(mergetest.SendOptions{}, distinct(0, 50, 1)...)
	w.Bucket.Fault = func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if !strings.Contains(key, "compacted/") {
			return nil, nil
		}
		return io.NopCloser(strings.NewReader(strings.Repeat("\x01", 1000))), nil
	}
	_, err := w.tryCompact()
	require.ErrorContains(t, err, "is corrupt")
	require.Zero(t, w.CompactedObjects())
	w.Bucket.Fault = nil
	require.EqualValues(t, 1, w.compact().Passes)
	require.Len(t, w.Consume(0, true), 50)
}

func TestNoTombstoneOrMarkerGoesBehindWhatCannotBeRead(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"), mergetest.Put("b", "1"))
	w.Send(mergetest.SendOptions{Transaction: "x"}, mergetest.Put("c", "aborted"))
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "lost"), mergetest.Tombstone("b"))
	w.EndTransaction("x", false)
	w.Send(mergetest.SendOptions{}, mergetest.Tombstone("a"), mergetest.Put("d", "1"), mergetest.Put("d", "2"))
	lost := func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if key == mergetest.SourceKey(1) || key == mergetest.SourceKey(2) {
			return nil, objectstore.ErrNotFound
		}
		return nil, nil
	}
	w.Bucket.Fault = lost
	require.EqualValues(t, 2, w.compact().Unreadable)
	require.Zero(t, w.compact().Passes, "damage does not keep a log due")
	w.Clock.Advance(2 * mergetest.KeepTombstones)
	require.Equal(t, Totals{Unreadable: 1}, w.compact(), "but the first of it is tried again")
	w.Send(mergetest.SendOptions{}, mergetest.Put("d", "3"))
	w.compact()
	w.RequireRecords("1:b=1 3:a=lost 4:b=<null> 6:a=<null> 9:d=3")

	w.Bucket.Fault = nil
	w.Send(mergetest.SendOptions{}, mergetest.Put("d", "4"))
	w.compact()
	w.RequireRecords("4:b=<null> 6:a=<null> 10:d=4")
	w.Clock.Advance(mergetest.KeepTombstones)
	w.compact()
	w.RequireRecords("10:d=4")
}

// The worker that takes over can read the row, but its keys are missing from what the first one has swapped.
func TestAPassThatIsTakenOverKnowsWhatWasNotRead(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.compactor.sizes = sizes{window: 4 << 10, row: 200, object: 200, items: 1}
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"))
	w.Send(mergetest.SendOptions{}, distinct(0, 1, 300)...)
	w.Send(mergetest.SendOptions{}, mergetest.Put("y", "1"))
	w.Send(mergetest.SendOptions{}, mergetest.Tombstone("a"))
	w.Send(mergetest.SendOptions{}, mergetest.Put("z", "1"))
	w.Bucket.Fault = func(_ context.Context, key string, _ int) (io.ReadCloser, error) {
		if key == mergetest.SourceKey(3) {
			return nil, objectstore.ErrNotFound
		}
		return nil, nil
	}
	swaps := 0
	w.BeforeSwap = func() error {
		if swaps++; swaps > 1 {
			return errKilled
		}
		return nil
	}
	_, err := w.tryCompact()
	require.ErrorIs(t, err, errKilled)
	w.Bucket.Fault, w.BeforeSwap, w.compactor.sizes = nil, nil, defaultSizes // which joins the tombstone with its neighbours
	for range 3 {
		require.EqualValues(t, 1, w.compact().Passes)
		w.Clock.Advance(2 * mergetest.KeepTombstones)
	}
	require.NotContains(t, fmt.Sprint(w.Consume(0, true)), "a=")
}

func TestAnExpiredTombstoneDoesNotBypassTheRatio(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, map[string]string{"min.cleanable.dirty.ratio": "0.5", "delete.retention.ms": "1"})
	w.Send(mergetest.SendOptions{}, append([]mergetest.Record{mergetest.Tombstone("a")}, distinct(0, 100, 100)...)...)
	passes := int64(0)
	for i := range 10 {
		passes += w.compact().Passes
		w.Send(mergetest.SendOptions{}, mergetest.Tombstone(fmt.Sprint(i)), mergetest.Put("b", "1"))
	}
	require.EqualValues(t, 2, passes)
}

func TestRetentionLeavesAGapAsLongAsItsRecords(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, map[string]string{"cleanup.policy": "compact,delete"})
	w.Send(mergetest.SendOptions{}, distinct(0, 10, 1)...)
	w.Send(mergetest.SendOptions{}, distinct(0, 3000, 1000)...)
	w.compact()
	retain := &ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{
		TopicID: mergetest.Topic, RetentionBytes: -1, RetentionMs: time.Hour.Milliseconds(),
	}}}
	w.Do(retain)
	require.Zero(t, w.Log(0).LogStartOffset)
	w.Clock.Advance(time.Hour)
	w.Do(retain)
	require.EqualValues(t, 3010, w.Log(0).LogStartOffset)
}

func TestBatchesThatCannotBeDecodedStay(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"))
	lying := mergetest.Seal(append(mergetest.EncodeBatch(t, kmsg.RecordBatch{}, []mergetest.Record{mergetest.Put("a", "2")}), 0))
	w.CommitBytes(lying, ops.PlainBatch(mergetest.Topic, 0, 1), false)
	w.Send(mergetest.SendOptions{}, mergetest.Put("b", "1"), mergetest.Put("b", "2"))
	totals := w.compact()
	require.Equal(t, [2]int64{1, 1}, [2]int64{totals.Removed, totals.Unreadable})
	batches, _ := w.Stored(0, 0, false)
	require.Equal(t, lying[8:], []byte(batches[1][8:]))
	require.EqualValues(t, 1, batches[0].Count())
}

func TestObjectsOfOtherBrokersAreNotRead(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Do(&ops.CommitFileRequest{
		ObjectKey: "other/1", Format: 1, FileSize: 70, Batches: []ops.CommitBatch{ops.PlainBatch(mergetest.Topic, 0, 2).At(0, 70)},
	})
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"), mergetest.Put("a", "2"))
	totals := w.compact()
	require.Equal(t, [2]int64{1, 1}, [2]int64{totals.Removed, totals.Unreadable})
	require.Equal(t, "other/1", w.Found(0)[0].ObjectKey)
	require.Zero(t, w.Bucket.Gets["other/1"])
}

func TestNoBatchSpansMoreOffsetsThanItsHeaderCanSay(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"))
	for range 3 {
		w.CommitBytes(recordbatch.AppendGap(nil, math.MaxInt32), ops.PlainBatch(mergetest.Topic, 0, math.MaxInt32), false)
	}
	w.Send(mergetest.SendOptions{}, mergetest.Put("b", "1"))
	w.compact()
	w.RequireRecords(fmt.Sprintf("0:a=1 %d:b=1", 3*math.MaxInt32+1))
}

func TestJoinedBatchesKeepToMaxMessageBytes(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: compacts a log with each codec")
	}
	for codec := range uint8(len(mergetest.Compressors)) {
		w := newCompacted(t, 1, ampleTable, map[string]string{"max.message.bytes": "1000"})
		for i := range 100 {
			w.Send(mergetest.SendOptions{Codec: codec, Inline: true}, distinct(i, 1, 50)...)
		}
		w.compact()
		batches, _ := w.Stored(0, 0, true)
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
			w.Send(mergetest.SendOptions{}, mergetest.Record{Key: new(fmt.Sprint(i)), Value: new("v"), Time: timestamp})
			w.compact()
			w.Clock.Advance(25 * time.Minute)
		}
		require.Equal(t, rows, w.Rows(0))
		w.Do(&ops.EnforceRetentionRequest{Requests: []ops.EnforceRetention{{
			TopicID: mergetest.Topic, RetentionBytes: -1, RetentionMs: 10 * time.Hour.Milliseconds(),
		}}})
		require.InDelta(t, 6, w.Log(0).LogStartOffset, 1)
	}
}

func TestNoBatchSpansTheStartOfALeaderEpoch(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"), mergetest.Put("b", "1"))
	require.NoError(t, w.State.Update(func(tx *store.WriteTx) error {
		err := tx.SetLineage(store.Lineage{LeaderEpoch: 1})
		_, beginErr := tx.BeginLeaderEpoch(store.LogKey{}, 10)
		return errors.Join(err, beginErr)
	}))
	w.Send(mergetest.SendOptions{}, mergetest.Put("b", "2"))
	w.compact()
	batches, _ := w.Stored(0, 0, true)
	require.EqualValues(t, 2, batches[len(batches)-1].BaseOffset())
	w.RequireRecords("0:a=1 2:b=2")
}

func TestARowThatWasGatheredDuringThePassIsCut(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{Inline: true}, mergetest.Put("a", "1"), mergetest.Put("a", "2"))
	w.BeforeSwap = func() error {
		w.Send(mergetest.SendOptions{Inline: true}, mergetest.Put("a", "3"))
		return w.gather()
	}
	require.EqualValues(t, 1, w.compact().Passes)
	w.RequireRecords("1:a=2 2:a=3")
	w.BeforeSwap = nil
	w.compact()
	w.RequireRecords("2:a=3")
}

func TestALongPassKeepsItsLeaseAndShowsTheDelay(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	w.Send(mergetest.SendOptions{}, mergetest.Put("a", "1"), mergetest.Put("a", "2"))
	w.BeforeSwap = func() error {
		for range 8 {
			if err := w.Clock.BlockUntilContext(t.Context(), 1); err != nil {
				return err
			}
			w.Clock.Advance(renewEvery)
		}
		other, err := w.BeginCompaction(t.Context(), &ops.BeginCompactionRequest{Logs: []ops.BeginCompaction{{TopicID: mergetest.Topic}}})
		if err == nil && (len(other.Passes) > 0 || w.compactor.Delay() < 8*renewEvery) {
			err = fmt.Errorf("passes of another worker: %v; delay: %v", other.Passes, w.compactor.Delay())
		}
		return err
	}
	require.EqualValues(t, 1, w.compact().Passes)
	w.compact()
	require.Zero(t, w.compactor.Delay())
}

func TestRateLimiterSpreadsBytes(t *testing.T) {
	w := newCompacted(t, 1, ampleTable, nil)
	c := w.compactor
	c.limiter = byterate.New(1000, 0)
	began, done := w.Clock.Now(), make(chan struct{})
	go func() {
		defer close(done)
		for range 4 {
			_ = c.awaitRateLimit(t.Context(), 1000)
		}
	}()
	w.AdvanceUntil(done)
	require.GreaterOrEqual(t, w.Clock.Since(began), 3*time.Second)
}
