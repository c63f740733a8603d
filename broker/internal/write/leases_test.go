package write

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// sendWithLease sends a large batch. The returned function waits for the batch to fail, and releases the lease as a connection does.
func (l *inlineWriter) sendWithLease(t *testing.T, pool *memory.Pool) (awaitFailure func()) {
	lease := pool.Lease(new(memory.Allowance), true)
	require.NoError(t, lease.Grow(t.Context(), largeBatch))
	records := append(batchtest.Of(1, func(b *kmsg.RecordBatch) { b.ProducerID = -1 }), make([]byte, largeBatch)...)
	result := make(chan Result, 1)
	l.Add(l.sender, []*Batch{{
		Log: ops.LogRef{Partition: 9}, Records: records, Lease: lease, Deadline: time.Now().Add(time.Hour),
		Done: func(r Result) { result <- r },
	}})
	return func() {
		require.NotZero(t, (<-result).Code)
		lease.Release()
		synctest.Wait()
	}
}

func TestAnObjectHoldsTheLeaseOfABatchThatHasFailedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newOutage()
		pool := memory.NewPool(64 << 20)
		l.send(bucketPartition, 10) // it keeps the object, with the bytes of both
		l.sender = new(Sender)
		awaitFailure := l.sendWithLease(t, pool)
		<-l.send(1, 10) // the large batch holds up this response
		awaitFailure()
		require.EqualValues(t, largeBatch, pool.Held())
		l.store.heal()
		l.verify(t)
		require.Zero(t, pool.Held())
	})
}

func TestAnObjectWithoutBatchesHoldsNoMemoryWhileEarlierOnesWait(t *testing.T) {
	for name, takes := range map[string]time.Duration{"it is being uploaded": time.Minute, "it is uploaded": 0} {
		synctest.Test(t, func(t *testing.T) {
			l := newBulkWriter(0)
			l.store.takes = func(put int) time.Duration {
				if put <= 2 { // the first object and its hedge
					return time.Minute
				}
				return takes
			}
			l.withoutAcks = true // so that it outlasts Suspend
			first := l.send(bucketPartition, 10)
			time.Sleep(time.Second)
			pool := memory.NewPool(64 << 20)
			awaitFailure := l.sendWithLease(t, pool)
			time.Sleep(time.Second)
			l.Suspend()
			awaitFailure()
			require.Zero(t, pool.Held(), name)
			require.Empty(t, first)
			l.Close(t.Context())
		})
	}
}
