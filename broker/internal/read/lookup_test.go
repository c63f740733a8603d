package read

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// writeTimes commits one row with a record for each timestamp.
func (h *harness) writeTimes(timestamps ...int64) {
	var logs []ops.LogRef
	var batches []recordbatch.Batch
	for _, at := range timestamps {
		logs = append(logs, h.ref("t", 0))
		batches = append(batches, batchtest.Of(1, func(b *kmsg.RecordBatch) { b.FirstTimestamp, b.MaxTimestamp = at, at }))
	}
	h.commit(logs, batches)
}

func (h *harness) lookUp(time int64) [2]int64 {
	l := Lookup{Log: h.ref("t", 0), Time: time}
	h.Offsets(h.t.Context(), []*Lookup{&l}, 0)
	require.Zero(h.t, l.Code)
	return [2]int64{l.Offset, l.Timestamp}
}

func TestLookupFindsTheRecord(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	h.writeTimes(500, 100, 110)
	h.writeTimes(120)
	h.writeTimes(400, 600, 600, 130)
	for time, want := range map[int64][2]int64{
		0: {0, 500}, 300: {0, 500}, 501: {5, 600}, 601: {-1, -1}, MaxTimestamp: {5, 600}, -1: {8, -1}, -2: {0, -1},
	} {
		require.Equal(t, want, h.lookUp(time), "time %d", time)
	}

	_, err := h.plane.DeleteRecords(t.Context(),
		&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: h.topics["t"].TopicID, Offset: 1}}})
	require.NoError(t, err)
	require.Equal(t, [2]int64{4, 400}, h.lookUp(300), "the first row's only match is deleted")
	require.Equal(t, [2]int64{2, 110}, h.lookUp(101))
}

func TestLookupAtALaggingNodeFindsNoDeletedRecord(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	h.writeTimes(500, 100, 400)
	_, err := h.plane.DeleteRecords(t.Context(),
		&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: h.topics["t"].TopicID, Offset: 1}}})
	require.NoError(t, err)

	h.plane.missesDeletions.Store(true)
	for _, time := range []int64{300, MaxTimestamp} {
		l := Lookup{Log: h.ref("t", 0), Time: time}
		h.Offsets(t.Context(), []*Lookup{&l}, 0)
		require.EqualValues(t, -1, l.Offset)
		require.Equal(t, kerr.NotLeaderForPartition.Code, l.Code)
	}
	h.plane.missesDeletions.Store(false)
	require.Equal(t, [2]int64{2, 400}, h.lookUp(300))
}

// writeClaiming commits so many rows as earlier releases did for a client with a wrong largest timestamp. Each has one record,
// from half a minute before its commit. It returns their times, which are a minute apart.
func (h *harness) writeClaiming(claimed int64, rows int) (times []int64) {
	for range rows {
		at := h.nextMinute()
		h.commit([]ops.LogRef{h.ref("t", 0)}, []recordbatch.Batch{claiming(at, claimed)})
		times = append(times, at)
	}
	return times
}

func TestLookupFindsRecordsStoredWithAWrongLargestTimestamp(t *testing.T) {
	for _, claimed := range []int64{-1, 0} {
		h := newHarness(t, defaultCache)
		h.create("t", 1)
		times := h.writeClaiming(claimed, 9)
		findsAll := func(from int) {
			require.Equal(t, [2]int64{int64(from), times[from]}, h.lookUp(1), "claimed %d", claimed)
			for i := from; i < len(times); i++ {
				require.Equal(t, [2]int64{int64(i), times[i]}, h.lookUp(times[i]), "claimed %d", claimed)
				require.Equal(t, [2]int64{int64(i), times[i]}, h.lookUp(times[i]-45_000), "claimed %d", claimed)
			}
			require.Equal(t, [2]int64{-1, -1}, h.lookUp(times[len(times)-1]+1))
		}
		findsAll(0)

		times = append(times, times[8]+60_000) // after the upgrade
		h.writeTimes(times[9])
		_, err := h.plane.DeleteRecords(t.Context(),
			&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: h.topics["t"].TopicID, Offset: 5}}})
		require.NoError(t, err)
		findsAll(5)
	}
}

// claiming is a batch of one record whose header has another largest timestamp.
func claiming(at, claimed int64) recordbatch.Batch {
	return batchtest.Of(1, func(b *kmsg.RecordBatch) { b.FirstTimestamp, b.MaxTimestamp = at, claimed })
}

// nextMinute moves the node's clock on, and returns a time half a minute before it.
func (h *harness) nextMinute() int64 {
	return time.Now().Add(-time.Duration(h.lag.Add(-int64(time.Minute))) - 30*time.Second).UnixMilli()
}

func TestLookupFindsRecordsStoredAmongThoseOfOtherClients(t *testing.T) {
	for _, claimed := range []int64{-1, 0} {
		h := newHarness(t, defaultCache)
		h.create("t", 3)
		var times []int64
		for range 12 {
			at := h.nextMinute()
			var logs []ops.LogRef
			var batches []recordbatch.Batch
			for p := range int32(3) {
				logs = append(logs, h.ref("t", p), h.ref("t", p))
				batches = append(batches, claiming(at-1000, at-1000), claiming(at, claimed))
			}
			h.commit(logs, batches)
			times = append(times, at)
		}
		findsAll := func() {
			for i, at := range times {
				lookups := []*Lookup{{Log: h.ref("t", 0), Time: at}, {Log: h.ref("t", 1), Time: at - 999}, {Log: h.ref("t", 2), Time: at}}
				h.Offsets(t.Context(), lookups, 0)
				for _, l := range lookups {
					require.Equal(t, Lookup{Log: l.Log, Time: l.Time, Offset: int64(2*i + 1), Timestamp: at}, *l, "claimed %d", claimed)
				}
			}
		}
		findsAll()
		h.merge("t", []int32{1})
		findsAll()
	}
}

func TestLookupFindsRecordsStoredFarBeforeTheControlPlanesMatch(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	h.nextMinute()
	for range 20 {
		h.writeTimes(5, 6)
	}
	at := h.writeClaiming(0, 1)[0]
	for range 20 {
		h.writeTimes(5, 6)
	}
	require.Equal(t, [2]int64{40, at}, h.lookUp(at))
	h.writeTimes(at + 1)
	require.Equal(t, [2]int64{40, at}, h.lookUp(at))
	require.Equal(t, [2]int64{40, at}, h.lookUp(7), "every row was committed later")
	require.Equal(t, [2]int64{81, at + 1}, h.lookUp(at+1))
}

func TestLookupOfRecentRecordsReadsOneRow(t *testing.T) {
	h := newHarness(t, 0)
	h.create("t", 1)
	var at int64
	for range 5 {
		at = h.nextMinute()
		h.writeTimes(at-1, at)
	}
	require.Equal(t, [2]int64{9, at}, h.lookUp(at))
	require.Equal(t, 1.0, h.gets())
}

// writeRows commits so many rows of two records with one timestamp.
func (h *harness) writeRows(rows int, at int64) {
	var logs []ops.LogRef
	var batches []recordbatch.Batch
	two := batchtest.Of(2, func(b *kmsg.RecordBatch) { b.FirstTimestamp, b.MaxTimestamp = at, at })
	for range rows { // the other partition keeps them from being coalesced
		logs, batches = append(logs, h.ref("t", 0), h.ref("t", 1)), append(batches, two, two)
	}
	h.commit(logs, batches)
}

func TestLookupCostDoesNotFollowRecordsWithoutAUsefulTime(t *testing.T) {
	const commits, each = 8, 1000
	for _, at := range []int64{recordbatch.NoTimestamp, 0, 3} {
		h := newHarness(t, 0)
		h.create("t", 2)
		for range commits {
			h.writeRows(each, at)
		}
		cheaply := func(want [2]int64) {
			gets, rows := h.gets(), h.plane.found.Load()
			require.Equal(t, want, h.lookUp(5), "records of time %d", at)
			require.LessOrEqual(t, h.gets()-gets, float64(maxVerifyBytes/minVerifyCost+1), "records of time %d", at)
			require.Less(t, h.plane.found.Load()-rows, int64(2*maxPassedRows), "records of time %d", at)
		}
		cheaply([2]int64{-1, -1})
		h.writeRows(3, 4)
		h.writeRows(3, 7)
		cheaply([2]int64{2 * (commits*each + 3), 7})
	}
}
