package read

import (
	"context"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// These tests are about what partitions and clients share: none of them may stop the others.

// commit-file does not compare its rows with the object, and any program may call it.
func TestImpossibleRowFailsAlone(t *testing.T) {
	batch := numbered(0, 0, 0)
	size := int64(len(batch))
	for name, at := range map[string][2]int64{
		"negative offset": {-5, size}, "far behind the end": {1 << 50, size}, "end overflows": {math.MaxInt64 - 3, size},
		"huge": {size, 1 << 50}, "largest": {0, math.MaxInt64},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, defaultCache)
			h.create("t", 2)
			id := h.topics["t"].TopicID
			_, err := h.plane.CommitFile(t.Context(), &ops.CommitFileRequest{Format: 1, ObjectKey: h.put(batch), FileSize: size,
				Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 1).At(0, size), ops.PlainBatch(id, 1, 1).At(at[0], at[1]).Stamped(1000)}})
			require.NoError(t, err)
			c := h.client("t", []int32{1})
			_, codes := c.poll()
			require.Equal(t, kerr.KafkaStorageError.Code, codes[place{"t", 1}])
			c.assign("t", []int32{0}) // behind it, where a huge row leaves nothing of a lookup's budget
			for began := time.Now(); c.offsets[place{"t", 0}] == 0 && time.Since(began) < 10*starveAfter; {
				_, codes = c.poll()
				require.Zero(t, codes[place{"t", 0}])
			}
			require.Equal(t, map[place]int64{{"t", 0}: 1, {"t", 1}: 0}, c.offsets)

			l := Lookup{Log: h.ref("t", 1), Time: 1}
			h.Offsets(t.Context(), []*Lookup{&l}, 0)
			require.Equal(t, kerr.KafkaStorageError.Code, l.Code)
		})
	}
}

// A look-up that waited for memory while it held the rest would wait for itself, and all other reads behind it.
func TestLookupsNeedMoreThanTheCacheHolds(t *testing.T) {
	const partitions = 4
	h := newHarness(t, 16<<20)
	h.goLive()
	h.create("t", partitions)
	var lookups []*Lookup
	for p := range int32(partitions) {
		h.write("t", []int32{p}, 4, 600_000)
		lookups = append(lookups, &Lookup{Log: h.ref("t", p), Time: 1001})
	}
	h.Offsets(t.Context(), lookups, 0)
	for _, l := range lookups {
		require.Equal(t, Lookup{Log: l.Log, Time: 1001, Offset: 1, Timestamp: 1010}, *l)
	}
}

func TestSlowConsumerMakesRoomForALargeRow(t *testing.T) {
	h := newHarness(t, 16<<20)
	h.create("t", 2)
	h.write("t", []int32{0}, 40, 100_000)
	h.write("t", []int32{1}, 8, 900_000)
	slow, other := h.client("t", []int32{0}), h.client("t", []int32{1})
	slow.perPart = 1
	slow.poll()
	var polling sync.WaitGroup
	defer polling.Wait()
	defer other.leave()
	polling.Go(func() { other.poll() })
	require.Eventually(t, func() bool {
		slow.send()
		return h.bucket.Stats().ObjectsRead() == 2
	}, 2*storeWait, 10*time.Millisecond)
}

func TestLostObjectStarvesNoOtherPartition(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 2)
	require.NoError(t, h.objects.Delete(t.Context(), []string{h.write("t", []int32{0}, 1, 0)})[0])
	h.write("t", []int32{0}, 2, 600_000)
	h.lag.Add(-int64(time.Minute))
	h.write("t", []int32{1}, 1, 0)
	c := h.client("t", []int32{0})
	c.request.MaxBytes = 1 << 20
	c.poll()
	c.seek("t", 1, 0)
	require.Eventually(t, func() bool {
		records, _ := c.poll()
		return records[place{"t", 1}] == 1
	}, 10*starveAfter, 10*time.Millisecond)
}

// Java's consumer repeats a fetch that has failed without a pause, and each GET is billed.
func TestDamagedObjectIsNotReadByEveryFetch(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	h.change(h.write("t", []int32{0}, 1, 0), func(b []byte) []byte { return make([]byte, len(b)) })
	c, began := h.client("t", []int32{0}), time.Now()
	c.request.MaxWaitMillis = 0
	for range 50 {
		_, codes := c.poll()
		require.Equal(t, kerr.KafkaStorageError.Code, codes[place{"t", 0}])
	}
	tries := 1 + time.Since(began)/retryAfter
	require.LessOrEqual(t, testutil.ToFloat64(h.metrics.misses), float64(tries))
}

// cutOff is a client whose topics cannot be looked up from some time on.
type cutOff struct {
	*harness
	resolved int
}

func (c *cutOff) Resolve(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16) {
	if c.resolved++; c.resolved > 1 {
		return nil, kerr.NotLeaderForPartition.Code
	}
	return c.harness.Resolve(ctx, name, id, partition)
}

// A refusal ends Java's poll with an exception.
func TestTopicThatIsLostWhileAFetchWaitsIsNoRefusal(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 2)
	h.write("t", []int32{0}, 1, 0)
	h.settled()
	c := h.client("t", []int32{0, 1})
	c.as, c.request.MinBytes = &cutOff{harness: h}, 1<<19
	wait := c.park()
	h.write("t", []int32{1}, 1, 0)
	_, codes := wait()
	require.Equal(t, map[place]int16{{"t", 0}: kerr.NotLeaderForPartition.Code, {"t", 1}: kerr.NotLeaderForPartition.Code}, codes)
}

func TestRowsOfWaitingConsumersAreBounded(t *testing.T) {
	const partitions, objects, consumers = 1000, 4, 20
	h := newHarness(t, defaultCache)
	h.create("t", partitions)
	for range objects {
		h.write("t", every(0, 1, partitions), 1, 0)
	}
	const free = 8000 // each consumer would take half of that
	h.rows.Add(maxRows - free)
	resume := make(chan struct{})
	h.bucket.SetHook(func(s3sim.Request) s3sim.Fault { return s3sim.Fault{Stall: resume} })
	var all sync.WaitGroup
	for i := range int64(consumers) {
		c := h.client("t", every(0, 1, partitions))
		all.Go(func() { c.poll() })
		require.Eventually(t, func() bool { return h.replays.Load() > i }, patience, time.Millisecond)
	}
	held := h.plane.found.Load()
	close(resume)
	all.Wait()
	h.client("t", every(0, 1, partitions)).catchUp()
	h.rows.Add(free - maxRows)
	require.LessOrEqual(t, held, int64(free+consumers*2*minRowsPerLookup))
}
