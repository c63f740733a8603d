package write

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
)

// newOutage is a writer whose store fails, while the control plane has only its reserve for small commits left.
func newOutage() *inlineWriter {
	l := newBulkWriter(0)
	l.store.failures = math.MaxInt
	l.plane.meddle = func(r *ops.CommitFileRequest) error {
		if r.FileSize > reservedCommitBytes {
			return ops.Errorf(ops.InlineRefused, "full")
		}
		return nil
	}
	return l
}

func TestOneRecordStopsNoSmallWritesOfOthersInAnOutage(t *testing.T) {
	for _, size := range []int{12_000, largeBatch} {
		synctest.Test(t, func(t *testing.T) {
			l := newOutage()
			large := l.send(0, size)
			l.sender = &Sender{}
			for range 100 {
				var waits []<-chan time.Duration
				for i := range int32(6) { // together they exceed a reserved commit
					waits = append(waits, l.send(i%2, 2000))
				}
				for _, wait := range waits {
					require.Less(t, <-wait, 10*inlineInterval)
				}
				time.Sleep(200 * time.Millisecond)
			}
			require.Empty(t, large, "it holds nobody up, so it waits for the store")
			l.store.heal()
			l.Close(t.Context())
			require.Equal(t, l.sent[1], l.plane.logs[1])
			require.Equal(t, append(l.sent[0][1:], 0), l.plane.logs[0])
		})
	}
}

func TestABatchThatHoldsUpItsClientsSmallWritesFailsEarly(t *testing.T) {
	for _, size := range []int{12_000, largeBatch} {
		synctest.Test(t, func(t *testing.T) {
			l := newOutage()
			other := l.sender
			for range 2 * maxInFlight { // so that the open object stays open
				l.sender = other
				l.send(bucketPartition, 10)
				time.Sleep(300 * time.Millisecond)
				l.sender = &Sender{}
				large := l.send(0, size)
				<-l.send(1, 10)
				require.LessOrEqual(t, <-large, reviewAfter+reviewInterval)
			}
			l.store.heal()
			delete(l.sent, 0) // what has failed is never committed
			l.verify(t)
		})
	}
}

func TestAProducerWithManyRequestsKeepsItsOrderInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newOutage()
		for range 200 {
			l.send(bucketPartition, 1000)
			<-l.send(lowPartition, 10)
			time.Sleep(100 * time.Millisecond)
		}
		l.store.heal()
		l.verify(t)
	})
}

func TestABrokerThatLeavesKeepsNoBatchWaitingForAFailingStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWritten()
		w.store.failures = math.MaxInt
		w.send(0, time.Minute)
		time.Sleep(10 * time.Second)
		require.False(t, w.answered(0))
		w.PrepareToLeave()
		time.Sleep(2 * reviewInterval)
		require.True(t, w.answered(0))
		w.settle()
		require.Equal(t, []int16{kerr.NotLeaderForPartition.Code}, w.codes[0])
	})
}

func TestOnlyABatchThatHasWaitedIsDroppedWithItsConnection(t *testing.T) {
	for upload, commits := range map[time.Duration]int{goneAfter / 4: 1, 2 * goneAfter: 0} {
		synctest.Test(t, func(t *testing.T) {
			w, s := newWritten(), new(Sender)
			w.store.takes = func(int) time.Duration { return upload }
			w.sendAs(s, 0, time.Minute)
			s.Gone()
			w.settle()
			require.Len(t, w.plane.asked, commits, upload)
		})
	}
}

func TestABatchOfAnOutageIsDroppedWithItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newWritten(), new(Sender)
		w.store.failures = 4
		w.sendAs(s, 0, 100*time.Millisecond)
		time.Sleep(time.Second)
		require.True(t, w.answered(0))
		retry := new(Sender)
		w.sendAs(retry, 0, time.Minute)
		retry.Gone()
		w.settle()
		require.Empty(t, w.plane.asked)
	})
}

func TestALaterEpochSupersedesTheBatchesThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWritten()
		w.store.takes = func(int) time.Duration { return 2 * time.Second }
		w.sendInEpoch(new(Sender), 0, 5, time.Minute)
		time.Sleep(time.Second)
		w.sendInEpoch(new(Sender), 1, 0, time.Minute)
		w.settle()
		require.Equal(t, map[int32][]int16{5: {kerr.RequestTimedOut.Code}, 0: {0}}, w.codes)
		require.Len(t, w.plane.asked, 1)
	})
}

// An unhealthy leader withdraws its broker and transfers the leadership at the same time.
func TestSuspendKeepsRetryingACommitForItsBatchesWithoutAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		transferred := time.Now().Add(time.Second)
		l.plane.meddle = func(*ops.CommitFileRequest) error {
			if time.Now().Before(transferred) {
				return ops.Errorf(ops.OutcomeUnknown, "no response")
			}
			return nil
		}
		l.inline.small.next = time.Now().Add(time.Millisecond) // so that both are in one commit
		acknowledged := l.send(0, 10)
		l.withoutAcks = true
		l.send(1, 10)
		time.Sleep(10 * time.Millisecond)
		l.Suspend()
		require.Equal(t, 10*time.Millisecond, <-acknowledged)
		l.Close(t.Context())
		require.Equal(t, l.sent[1], l.plane.logs[1])
	})
}

func TestASuspendedWriterCommitsNoObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		l.withoutAcks = true
		l.send(bucketPartition, 10)
		l.Suspend()
		l.send(bucketPartition, 10)
		l.Close(t.Context())
		require.Empty(t, l.plane.logs)
	})
}

func TestADrainLetsTheUploadOfRejectedBatchesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(defaultBudget)
		l.withoutAcks = true
		l.plane.meddle = func(*ops.CommitFileRequest) error {
			time.Sleep(time.Millisecond)
			return ops.Errorf(ops.InlineRefused, "full")
		}
		l.store.takes = func(int) time.Duration { return rejectionPause + 900*time.Millisecond }
		l.PrepareToLeave()
		time.Sleep(time.Millisecond)
		require.Less(t, <-l.send(0, largeBatch), 2*rejectionPause)
		l.verify(t)
	})
}
