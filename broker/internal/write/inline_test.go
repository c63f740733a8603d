package write

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// keepingPlane keeps the numbers of batches in the order of their commits, once for each key.
type keepingPlane struct {
	meddle func(*ops.CommitFileRequest) error // before an inline commit

	mu     sync.Mutex
	logs   map[int32][]int64
	inline int             // batches
	files  map[string]bool // false: fenced
}

func (p *keepingPlane) Settings() ops.Settings {
	return ops.Settings{InlineBytes: ops.DefaultInlineBytes, ForgottenKeyRetentionMs: 60_000}
}

func (p *keepingPlane) IsSafeToDeleteFile(
	_ context.Context, r *ops.IsSafeToDeleteFileRequest, _ ...api.Option,
) (*ops.IsSafeToDeleteFileResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	safe := !p.files[r.ObjectKey]
	if safe && r.Fence {
		p.files[r.ObjectKey] = false
	}
	return &ops.IsSafeToDeleteFileResponse{Safe: safe}, nil
}

func (p *keepingPlane) CommitFile(_ context.Context, r *ops.CommitFileRequest, _ ...api.Option) (*ops.CommitFileResponse, error) {
	if r.Bytes != nil && p.meddle != nil {
		if err := p.meddle(r); err != nil {
			return nil, err
		}
	}
	return p.apply(r)
}

func (p *keepingPlane) apply(r *ops.CommitFileRequest) (*ops.CommitFileResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if committed, known := p.files[r.ObjectKey]; committed {
		return accept(r)
	} else if known {
		return nil, ops.Errorf(ops.ObjectKeyFenced, "fenced")
	}
	p.files[r.ObjectKey] = true
	for _, b := range r.Batches {
		p.logs[b.Partition] = append(p.logs[b.Partition], b.BatchMaxTimestamp)
		if r.Bytes != nil {
			p.inline++
		}
	}
	return accept(r)
}

// inlineWriter is a writer that writes both inline and to objects, whose PUTs take 300 ms.
type inlineWriter struct {
	*Writer
	plane  *keepingPlane
	store  *slowStore
	sent   map[int32][]int64
	sender *Sender

	withoutAcks bool
	latency     ops.Latency       // optional; it replaces latencyOf
	timeout     time.Duration     // 0 is an hour
	warmUp      time.Duration     // of steadyState; 0 is 8 s
	observe     func([]*produced) // optional; steadyState calls it when it begins to count
}

func newInlineWriter() *inlineWriter { return newBulkWriter(0) }

func newBulkWriter(budget int64) *inlineWriter {
	w := newWritten()
	w.config.InlineBudgetBytes = budget
	w.store.takes = func(int) time.Duration { return 300 * time.Millisecond }
	p := &keepingPlane{logs: map[int32][]int64{}, files: map[string]bool{}}
	w.config.Limits = p.Settings().Limits
	return &inlineWriter{Writer: New(p, w.store, w.config), plane: p, store: w.store, sent: map[int32][]int64{}, sender: &Sender{}}
}

// send gives the writer the next batch of a partition, of no idempotent producer: the state would not notice a wrong order. The channel
// reports how long the response took.
func (l *inlineWriter) send(partition int32, size int) <-chan time.Duration {
	number, began, took := int64(len(l.sent[partition])), time.Now(), make(chan time.Duration, 1)
	l.sent[partition] = append(l.sent[partition], number)
	records := append(batchtest.Of(1, func(b *kmsg.RecordBatch) { b.ProducerID, b.MaxTimestamp = -1, number }), make([]byte, size)...)
	l.Add(l.sender, []*Batch{{
		Log:      ops.LogRef{Partition: partition},
		Records:  records,
		Deadline: began.Add(cmp.Or(l.timeout, time.Hour)),
		Latency:  cmp.Or(l.latency, latencyOf[partition]),
		Done:     func(Result) { took <- time.Since(began) },

		Unacknowledged: l.withoutAcks,
	}})
	return took
}

const bucketPartition, lowPartition, largeBatch = 3, 4, 100 << 10

var latencyOf = map[int32]ops.Latency{bucketPartition: ops.LatencyBucket, lowPartition: ops.LatencyLow}

// steadily sends a batch every 10 ms, and reports whether the last batch was stored without a PUT.
func (l *inlineWriter) steadily(size int, length time.Duration) bool {
	for range length / (10 * time.Millisecond) {
		l.send(0, size)
		time.Sleep(10 * time.Millisecond)
	}
	return <-l.send(0, size) <= inlineInterval
}

func (l *inlineWriter) verify(t *testing.T) {
	l.Close(t.Context())
	time.Sleep(time.Minute) // for commits that come late
	synctest.Wait()
	require.Equal(t, l.sent, l.plane.logs)
	require.Empty(t, l.routes)
}

func TestSmallBatchesPassThoseOfOtherPartitionsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newInlineWriter()
		l.send(0, largeBatch)
		behind, bucket := l.send(0, 10), l.send(bucketPartition, 10)
		require.Zero(t, <-l.send(1, 10))
		require.Equal(t, inlineInterval, <-l.send(1, 10))
		require.True(t, l.steadily(10, time.Second), "the partition comes back from the bucket")
		require.Greater(t, min(<-behind, <-bucket), 300*time.Millisecond)
		l.verify(t)
	})
}

func TestSmallBatchesDoNotWaitBehindBulk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(0)
		l.plane.meddle = func(r *ops.CommitFileRequest) error {
			time.Sleep(time.Duration(len(r.Bytes)>>17) * time.Millisecond)
			return nil
		}
		var last <-chan time.Duration
		for range bulkBuffers {
			last = l.send(lowPartition, bulkBytes-1<<10)
		}
		require.Zero(t, <-l.send(0, 10))
		require.Less(t, <-last, 300*time.Millisecond)
		require.Zero(t, l.store.puts)
		l.verify(t)
	})
}

func TestBulkDoesNotPassASmallBatchOfItsPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(0)
		l.plane.meddle = func(r *ops.CommitFileRequest) error {
			if r.FileSize < largeBatch {
				time.Sleep(time.Second)
			}
			return nil
		}
		l.send(0, 10)
		l.latency = ops.LatencyLow
		require.Equal(t, time.Second, <-l.send(0, largeBatch))
		require.Zero(t, l.store.puts)
		l.verify(t)
	})
}

func TestRefusalOfBulkLeavesSmallWritesAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(0)
		l.plane.meddle = func(r *ops.CommitFileRequest) error {
			if r.FileSize > largeBatch {
				return ops.Errorf(ops.InlineRefused, "full")
			}
			return nil
		}
		require.GreaterOrEqual(t, <-l.send(lowPartition, largeBatch), 300*time.Millisecond)
		require.Zero(t, <-l.send(0, 10))
		l.verify(t)
	})
}

func TestBulkThatTheLogCannotTakeGoesToTheBucket(t *testing.T) {
	for name, test := range map[string]struct {
		batches, size, puts int
		refusal             error
	}{
		"too large for an entry": {1, 1 << 20, 1, nil},
		"too many":               {bulkBuffers + 10, bulkBytes - 1<<10, 1, nil},
		"refused":                {40, bulkBytes - 1<<10, 2, ops.Errorf(ops.InlineRefused, "full")},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newBulkWriter(0)
			l.plane.meddle = func(*ops.CommitFileRequest) error {
				time.Sleep(time.Millisecond)
				return test.refusal
			}
			for range test.batches {
				l.send(lowPartition, test.size)
			}
			l.verify(t)
			require.Equal(t, test.puts, l.store.puts, name)
		})
	}
}

func TestHighTrafficGoesByTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newInlineWriter()
		require.True(t, l.steadily(3000, 12*time.Second))
		require.False(t, l.steadily(5000, 12*time.Second))
		require.False(t, l.steadily(3000, 12*time.Second))
		require.True(t, l.steadily(1000, 12*time.Second))
		l.verify(t)
	})
}

func TestRecordsWithoutAcksGoInlineWhileTheBrokerLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(16 << 20)
		l.withoutAcks = true
		require.False(t, l.steadily(largeBatch, time.Second))
		l.PrepareToLeave()
		require.True(t, l.steadily(largeBatch, time.Second), "its next broker would overtake an upload")
		l.verify(t)
	})
}

func TestALeavingBrokerTakesRecordsWithoutAcksOutOfSlowUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(16 << 20)
		l.withoutAcks = true
		l.store.takes = func(int) time.Duration { return time.Minute }
		var last <-chan time.Duration
		for range 2 * bulkBuffers * bulkBytes / largeBatch { // more than the queue holds
			last = l.send(0, largeBatch)
		}
		l.PrepareToLeave()
		require.Less(t, <-last, 10*time.Second)
		l.verify(t)
	})
}

func TestALargeBatchWithoutAcksDoesNotKeepOthersInSlowUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newBulkWriter(16 << 20)
		l.withoutAcks = true
		l.store.takes = func(int) time.Duration { return time.Minute }
		large := l.send(0, l.inline.bulk.entryCapacity)
		l.sender = new(Sender)
		small := l.send(0, 100)
		l.PrepareToLeave()
		require.Less(t, <-small, 10*time.Second)
		<-large
		l.Close(t.Context())
		require.ElementsMatch(t, l.sent[0], l.plane.logs[0])
	})
}

func TestRecordsWithoutAcksWaitForAStoreThatHasRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newInlineWriter()
		l.withoutAcks = true
		l.timeout = 38 * time.Second // the last uploads start so near their deadline that the window would drop records with acks
		recovers := time.Now().Add(30 * time.Second)
		l.store.takes = func(int) time.Duration {
			if time.Now().Before(recovers) {
				return 7 * time.Second
			}
			return 100 * time.Millisecond
		}
		for range 600 {
			l.send(0, largeBatch)
			time.Sleep(10 * time.Millisecond)
		}
		l.verify(t)
	})
}

func TestASickBrokerStoresItsRecordsWithoutAcksInline(t *testing.T) {
	for _, waited := range []time.Duration{0, overdueAfter / 2, overdueAfter + time.Second} {
		synctest.Test(t, func(t *testing.T) {
			l := newBulkWriter(16 << 20)
			l.withoutAcks = true
			l.store.takes = func(int) time.Duration { return time.Hour }
			for range 50 {
				l.send(0, largeBatch)
			}
			time.Sleep(waited)
			l.Suspend()
			l.send(0, largeBatch) // it has waited in the socket
			time.Sleep(reviewInterval / 2)
			synctest.Wait()
			require.Equal(t, l.sent, l.plane.logs, "they do not wait for a review, since later records could overtake them")
			time.Sleep(time.Minute)
			l.send(0, largeBatch) // its producer has not refreshed its metadata
			time.Sleep(time.Second)
			l.verify(t)
		})
	}
}

func TestInlineCommitIsNotRepeatedUntilItsKeyIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newInlineWriter()
		l.plane.meddle = func(*ops.CommitFileRequest) error { return ops.Errorf(ops.OutcomeUnknown, "no answer") }
		require.Less(t, <-l.send(0, 10), 31*time.Second)
		l.Close(t.Context())
	})
}

// Commits are slow, refused, or reach the state long after their caller has stopped waiting.
func TestEachBatchOnceAndInOrderWhicheverWayItTakes(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			l, load, faults := newBulkWriter(0), rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
			var late sync.Map // by key
			var drawing sync.Mutex
			l.plane.meddle = func(r *ops.CommitFileRequest) error {
				drawing.Lock()
				n, after := faults.IntN(100), time.Duration(faults.IntN(300))*time.Millisecond
				drawing.Unlock()
				switch _, repeated := late.Load(r.ObjectKey); {
				case n == 0 || repeated && n < 50:
					return ops.Errorf(ops.InlineRefused, "full")
				case n < 6:
					late.Store(r.ObjectKey, nil)
					time.AfterFunc(after, func() { _, _ = l.plane.apply(r) })
					return ops.Errorf(ops.OutcomeUnknown, "no answer")
				case n < 12:
					time.Sleep(time.Second)
				}
				return nil
			}
			for range 1500 {
				l.send(load.Int32N(5), []int{10, 10, 10, 10, 10, 10, 10, 40 << 10, 40 << 10, largeBatch}[load.IntN(10)])
				time.Sleep(time.Duration(load.IntN(100)) * time.Millisecond)
			}
			l.verify(t)
			require.NotZero(t, l.plane.inline, "seed %d", seed)
		})
	}
}

func TestCommitsAreCompressedWhereThatPays(t *testing.T) {
	const gzip = 1
	for name, test := range map[string]struct {
		attributes  int16
		size        int
		compression string
	}{
		"plain":                      {0, 4096, "zstd"},
		"tiny":                       {0, 300, ""},
		"compressed by the producer": {gzip, 4096, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, sent := newInlineWriter(), (*ops.CommitFileRequest)(nil)
			l.plane.meddle = func(r *ops.CommitFileRequest) error {
				sent = r
				return nil
			}
			records := append(batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Attributes = test.attributes }), make([]byte, test.size)...)
			l.Add(&Sender{}, []*Batch{{Records: records, Deadline: time.Now().Add(time.Hour), Done: func(Result) {}}})
			l.Close(t.Context())
			require.Equal(t, test.compression, sent.Compression, name)
			require.NoError(t, sent.Validate(ops.DefaultLimits()), name)
			require.EqualValues(t, len(records), testutil.ToFloat64(l.metrics.inline), name)
			require.EqualValues(t, len(sent.Bytes), testutil.ToFloat64(l.metrics.inlineSent), name)
		})
	}
}
