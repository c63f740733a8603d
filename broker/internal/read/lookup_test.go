package read

import (
	"testing"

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
