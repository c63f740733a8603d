package write

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// The light producer sends before, during and after the overload, so its batches change their path twice.
func TestALightProducerPassesTheQueueOfAnOverloadInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, batches = 1e6, 600
		store := &narrowStore{latency: 100 * time.Millisecond}
		store.rate.Store(1e9)
		f := startFlood(store, 4, 3_600_000, time.Second, 30*time.Second)

		type answer struct {
			sequence int32
			code     int16
			took     time.Duration
		}
		answers := make(chan answer, batches)
		light := new(Sender)
		for sequence := range int32(batches) {
			switch sequence {
			case 50:
				store.rate.Store(rate)
			case 550:
				store.rate.Store(1e9)
			}
			sent := time.Now()
			f.Add(light, []*Batch{{
				Log: ops.LogRef{Partition: 9}, Deadline: sent.Add(30 * time.Second),
				Records: batchtest.Of(1, func(b *kmsg.RecordBatch) { b.ProducerID, b.FirstSequence = 7, sequence }),
				Done:    func(r Result) { answers <- answer{sequence, r.Code, time.Since(sent)} },
			}})
			time.Sleep(200 * time.Millisecond)
		}
		f.end()

		reviewed := 0
		for sequence := range int32(batches) {
			a := <-answers
			require.Equal(t, sequence, a.sequence)
			require.Zero(t, a.code, sequence)
			if sequence < 150 { // it shares objects with the others until the store is known to be slow
				require.Less(t, a.took, 2*overdueAfter, sequence)
				continue
			}
			require.Less(t, a.took, reviewAfter+2*expressLinger, sequence)
			if a.took >= reviewAfter {
				reviewed++
			}
		}
		// A batch that arrives in an instant without any queued upload enters a shared object, and leaves it at its review.
		require.LessOrEqual(t, reviewed, 10)
		require.Greater(t, float64(f.acknowledged.Load()), 0.85*100*rate, "the others still use the store")
	})
}

func TestABatchWithoutAcksGetsNoExpressObject(t *testing.T) {
	w := newBulkWriter(defaultBudget)
	require.True(t, w.isLight(&Batch{request: &request{senderBytes: 1}}))
	require.False(t, w.isLight(&Batch{request: &request{senderBytes: 1}, Unacknowledged: true}))
}
