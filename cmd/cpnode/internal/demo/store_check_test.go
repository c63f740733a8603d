package demo

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
)

func TestReadingFindsEveryKindOfWrongRecord(t *testing.T) {
	t.Parallel()
	topic := &checkTopic{name: "stream", partitions: 1}
	at := func(offset int64, number uint64) *kgo.Record {
		r := topic.record(number)
		r.Offset = offset
		return r
	}
	read := func(records ...*kgo.Record) (err error) {
		synctest.Test(t, func(t *testing.T) {
			r := &reading{topic: topic, found: ledger{}, next: map[int32]int64{}}
			r.ctx, r.fail = context.WithCancelCause(t.Context())
			for _, record := range records {
				err = errors.Join(err, r.add(record))
			}
			err = errors.Join(err, r.verify(t.Context(), ledger{{0, 0}: 7, {0, 2}: 9}))
		})
		return err
	}
	flipped := at(2, 9)
	flipped.Value[500] ^= 1

	require.NoError(t, read(at(0, 7), at(2, 9)))
	require.ErrorContains(t, read(at(0, 7), flipped), "bytes differ")
	require.ErrorContains(t, read(at(0, 7), at(0, 7), at(2, 9)), "twice")
	require.ErrorContains(t, read(at(2, 9)), "offset 0: the acknowledged record is missing")
	require.ErrorContains(t, read(at(0, 7), at(2, 8)), "offset 2: the acknowledged record is missing")
	require.ErrorContains(t, read(at(0, 7), at(1, 8), at(2, 9)), "has 3 records, but should have 2")
	require.ErrorContains(t, read(at(0, 7)), "after 1 of 2 records, none has arrived")
}

func TestCleanUpSaysWhatIsLeft(t *testing.T) {
	t.Parallel()
	for denied, says := range map[objectstore.Request]string{
		objectstore.RequestDelete: "2 objects are left, because DELETE failed",
		objectstore.RequestList:   "objects may be left, because LIST failed",
	} {
		synctest.Test(t, func(t *testing.T) {
			memory := objectstore.NewMemory(nil)
			for _, key := range []string{"a", "b"} {
				require.NoError(t, memory.Put(t.Context(), key, strings.NewReader("x"), 1))
			}
			objects := objectstore.Intercept(memory, func(_ context.Context, kind objectstore.Request, do func() error) error {
				if kind == denied {
					return errors.New("access denied")
				}
				return do()
			})
			check := StoreCheck{Objects: objects}
			require.ErrorContains(t, check.CleanUp(t.Context()), says)
		})
	}
}

func TestBillOfTheAdvertisedLoad(t *testing.T) {
	t.Parallel()
	bill := billOf(10e6, requestCounts{puts: 60, gets: 150, mergePuts: 2, mergeGets: 100, mergeBytes: 50e6}, 10*time.Second)
	require.Equal(t, &Bill{PutsPerSecond: 12.6, GetsPerSecond: 50, RequestCents: 21514, StorageCents: 5962, Cents: 27476}, bill)
}

func TestAQueueShowsInTheRateOrInTheLatency(t *testing.T) {
	t.Parallel()
	keptUp := func(bytesPerSecond int64, p99 float64) bool {
		r := StoreReport{BytesPerSecond: bytesPerSecond, Produce: &Latency{P99Ms: p99}}
		r.Requests = []RequestLatency{{P99Ms: 150}}
		return r.KeptUp(10e6)
	}
	require.True(t, keptUp(9.9e6, 500))
	require.False(t, keptUp(5e6, 500))
	require.False(t, keptUp(9.9e6, 3000))
}
