package write

import (
	"context"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// narrowStore divides its rate equally among the uploads in progress, and keeps nothing.
type narrowStore struct {
	objectstore.Store
	rate, uploads, puts, wasted atomic.Int64
	latency                     time.Duration
}

func (s *narrowStore) Put(ctx context.Context, _ string, _ io.Reader, size int64) error {
	const steps = 50 // a second
	s.uploads.Add(1)
	for left := size; left > 0; left -= s.rate.Load() / steps / s.uploads.Load() {
		if err := sleep.For(ctx, time.Second/steps); err != nil {
			s.uploads.Add(-1)
			s.wasted.Add(size - left)
			return err
		}
	}
	s.uploads.Add(-1)
	s.puts.Add(1)
	return sleep.For(ctx, s.latency)
}

// flood is producers that send as fast as the writer reads, each up to its rate.
type flood struct {
	*Writer
	acknowledged, failed atomic.Int64 // bytes
	stop                 chan struct{}
	sending              sync.WaitGroup
}

func startFlood(store *narrowStore, producers, requestBytes int, pause, timeout time.Duration) *flood {
	f := &flood{Writer: New(&scriptedPlane{}, store, newWritten().config), stop: make(chan struct{})}
	records := append(batchtest.Of(1, func(b *kmsg.RecordBatch) { b.ProducerID = -1 }), make([]byte, requestBytes)...)
	count := func(r Result) {
		if r.Code == 0 {
			f.acknowledged.Add(int64(requestBytes))
		} else {
			f.failed.Add(int64(requestBytes))
		}
	}
	f.sending.Go(func() { // its tiny objects are quick on any store, which says nothing about the store's rate
		s := new(Sender)
		for {
			select {
			case <-f.stop:
				return
			case <-time.After(200 * time.Millisecond):
				f.Add(s, []*Batch{{Records: records[:len(records)-requestBytes], Deadline: time.Now().Add(timeout), Done: func(Result) {}}})
			}
		}
	})
	for partition := range int32(producers) {
		f.sending.Go(func() {
			due := time.NewTicker(pause) // a producer that was held back has its next request ready
			defer due.Stop()
			for s := new(Sender); ; f.AwaitRoom(s, f.stop) {
				select {
				case <-f.stop:
					return
				case <-due.C:
				}
				deadline := time.Now().Add(timeout)
				f.Add(s, []*Batch{{Log: ops.LogRef{Partition: partition}, Records: records, Deadline: deadline, Done: count}})
			}
		})
	}
	return f
}

// during returns the bytes that are acknowledged in the next period.
func (f *flood) during(period time.Duration) float64 {
	before := f.acknowledged.Load()
	time.Sleep(period)
	return float64(f.acknowledged.Load() - before)
}

func (f *flood) end() {
	close(f.stop)
	f.sending.Wait()
	f.Close(context.Background())
}

func TestAStoreAtATenthOfTheLoadIsUsed(t *testing.T) {
	for _, test := range []struct {
		rate, producers, requestBytes int
		timeout                       time.Duration
	}{
		{400e3, 4, 100_000, 30 * time.Second},
		{1e6, 30, 500_000, 10 * time.Second},
		{1300e3, 4, 3_600_000, 10 * time.Second}, // as franz-go sends
		{2e6, 4, 3_600_000, 10 * time.Second},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &narrowStore{latency: 100 * time.Millisecond}
				store.rate.Store(1e9)
				pause := time.Duration(test.producers*test.requestBytes) * time.Second / time.Duration(10*test.rate)
				f := startFlood(store, test.producers, test.requestBytes, pause, test.timeout)
				defer f.end()
				time.Sleep(2 * time.Second)

				store.rate.Store(int64(test.rate))
				time.Sleep(40 * time.Second)
				wasted, failed := store.wasted.Load(), f.failed.Load()
				require.Greater(t, f.during(time.Minute), 0.85*60*float64(test.rate))
				require.Less(t, store.wasted.Load()-wasted, int64(0.05*60*float64(test.rate)))
				require.Equal(t, failed, f.failed.Load(), "producers are held back, and do not time out")

				store.rate.Store(1e9)
				time.Sleep(2 * time.Second)
				require.Greater(t, f.during(3*time.Second), 0.6*3*10*float64(test.rate), "the window opens again")
			})
		})
	}
}

func TestLatencyAloneLimitsNoProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 30e6
		store := &narrowStore{latency: 2 * time.Second}
		store.rate.Store(1e10)
		f := startFlood(store, 3, 1e6, 100*time.Millisecond, 30*time.Second)
		defer f.end()
		time.Sleep(25 * time.Second)
		require.Greater(t, f.during(6*time.Second), 0.85*6*rate)
	})
}

func TestBatchesInFlightBehindAFailedUploadAreNotUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newWritten(), new(Sender)
		w.store.failures = math.MaxInt
		w.sendAs(s, 0, time.Second)
		time.Sleep(2 * time.Second)
		puts := w.store.heal()
		for _, sequence := range []int32{1, 2, 0, 1, 2} {
			w.sendAs(s, sequence, time.Second)
		}
		w.settle()
		require.Equal(t, [][]int32{{0, 1, 2}}, w.plane.asked)
		require.Equal(t, puts+1, w.store.puts)
	})
}
