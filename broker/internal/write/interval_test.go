package write

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestTheIntervalGrowsAboveTheBudgetOfRows(t *testing.T) {
	const partitions, seconds = 20, 10
	for budget, objects := range map[int64]int{0: 40, 80: 40, 40: 20, 1: 10} {
		synctest.Test(t, func(t *testing.T) {
			w := newWritten()
			w.config.RowsPerSecond = func() int64 { return budget }
			for range seconds * 100 {
				var batches []*Batch
				for p := range int32(partitions) {
					batches = append(batches, &Batch{Log: ops.LogRef{TopicID: store.TopicID{1}, Partition: p},
						Records: batchtest.Of(1, nil), Deadline: time.Now().Add(time.Minute), Done: func(Result) {}})
				}
				w.Add(&Sender{}, batches)
				time.Sleep(10 * time.Millisecond)
			}
			w.Close(t.Context())
			require.InDelta(t, objects, w.store.puts, 2, "with a budget of %d rows a second", budget)
		})
	}
}
