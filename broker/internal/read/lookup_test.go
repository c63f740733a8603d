package read

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/broker/internal/recordbatch/batchtest"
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
	h.Offsets(h.t.Context(), []*Lookup{&l})
	require.Zero(h.t, l.Code)
	return [2]int64{l.Offset, l.Timestamp}
}

func TestLookupFindsTheRecord(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	h.writeTimes(500, 100, 110)
	h.writeTimes(120)
	h.writeTimes(400, 600, 600, 130)
	for time, want := range map[int64][2]int64{0: {0, 500}, 300: {0, 500}, 501: {5, 600}, 601: {-1, -1}, MaxTimestamp: {5, 600}, -1: {8, -1}, -2: {0, -1}} {
		require.Equal(t, want, h.lookUp(time), "time %d", time)
	}

	_, err := h.plane.DeleteRecords(t.Context(), &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: h.topics["t"].TopicID, Offset: 1}}})
	require.NoError(t, err)
	require.Equal(t, [2]int64{4, 400}, h.lookUp(300), "the first row's only match is deleted")
	require.Equal(t, [2]int64{2, 110}, h.lookUp(101))
}

// writeClaiming commits so many rows as earlier releases did for a client with a wrong largest timestamp. Each has one record,
// from half a minute before its commit. It returns their times, which are a minute apart.
func (h *harness) writeClaiming(claimed int64, rows int) (times []int64) {
	for range rows {
		at := time.Now().Add(-time.Duration(h.lag.Add(-int64(time.Minute))) - 30*time.Second).UnixMilli()
		h.commit([]ops.LogRef{h.ref("t", 0)}, []recordbatch.Batch{batchtest.Of(1, func(b *kmsg.RecordBatch) { b.FirstTimestamp, b.MaxTimestamp = at, claimed })})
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
		_, err := h.plane.DeleteRecords(t.Context(), &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: h.topics["t"].TopicID, Offset: 5}}})
		require.NoError(t, err)
		findsAll(5)
	}
}

func TestLookupDoesNotReadAllRecordsOfTimeZero(t *testing.T) {
	h := newHarness(t, 0)
	h.create("t", 1)
	for range 20 {
		h.writeTimes(0)
	}
	require.Equal(t, [2]int64{-1, -1}, h.lookUp(5))
	h.writeTimes(7)
	require.Equal(t, [2]int64{20, 7}, h.lookUp(5))
	require.LessOrEqual(t, h.gets(), 3.0)
}
