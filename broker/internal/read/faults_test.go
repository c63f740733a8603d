package read

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
)

func TestFailedGetCostsARetryAndNoRecord(t *testing.T) {
	for name, fault := range map[string]s3sim.Fault{
		"stalls": {Stall: make(chan struct{})}, "503": {Status: http.StatusServiceUnavailable}, "no response": {Drop: true},
		"breaks off": {Truncate: true}, "too few bytes": {Short: true}, "ignores the range": {IgnoreRange: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, defaultCache)
			h.create("t", 4)
			for range 3 {
				h.write("t", every(0, 1, 4), 1, 300_000)
			}
			var seen sync.Map
			h.bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
				if _, again := seen.LoadOrStore(r.Key, true); again {
					return s3sim.Fault{}
				}
				return fault
			})
			h.client("t", []int32{2}).catchUp()
		})
	}
}

// readable says for each offset of a partition whether its record is served. Any other must be a storage error.
func (h *harness) readable(partition int32) string {
	c, out := h.client("t", []int32{partition}), ""
	for offset := range h.ends[h.ref("t", partition)] {
		c.seek("t", partition, offset)
		if records, codes := c.poll(); records[place{"t", partition}] > 0 {
			out += "+"
		} else {
			require.Equal(h.t, kerr.KafkaStorageError.Code, codes[place{"t", partition}])
			out += "-"
		}
	}
	return out
}

func TestDamageCostsOnlyTheDamagedRecords(t *testing.T) {
	size := len(numbered(0, 0, 0))
	flip := func(at int) func([]byte) []byte {
		return func(b []byte) []byte {
			b[size+at] ^= 2
			return b
		}
	}
	for name, c := range map[string]struct {
		damage        func([]byte) []byte
		first, second string
	}{
		"a record":              {flip(size - 3), "+-++", "++++"},
		"the last offset delta": {flip(26), "+-++", "++++"},
		"the length":            {flip(11), "+-++", "++++"},
		"the magic":             {flip(16), "+-++", "++++"},
		"zeroes":                {func(b []byte) []byte { clear(b[size+5 : 2*size+30]); return b }, "+--+", "++++"},
		"truncated":             {func(b []byte) []byte { return b[:5*size] }, "++++", "----"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, defaultCache)
			h.create("t", 2)
			h.change(h.write("t", []int32{0, 1}, 4, 0), c.damage)
			require.Equal(t, []string{c.first, c.second}, []string{h.readable(0), h.readable(1)})
			require.Equal(t, 1, strings.Count(h.log.String(), "level=ERROR"), "one line for the object")
		})
	}
}

func TestBytesThatWereDamagedOnTheWayAreNotKept(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	key := h.write("t", []int32{0}, 1, 0)
	flip := func(b []byte) []byte {
		b[len(b)-3] ^= 1
		return b
	}
	h.change(key, flip)
	require.Equal(t, "-", h.readable(0))
	h.change(key, flip)
	require.Equal(t, "+", h.readable(0))
}

func TestLostObjectIsAnErrorAndNoSkip(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 1)
	h.write("t", []int32{0}, 1, 0)
	lost := h.write("t", []int32{0}, 2, 0)
	h.write("t", []int32{0}, 1, 0)
	require.NoError(t, h.objects.Delete(t.Context(), []string{lost})[0])
	require.Equal(t, "+--+", h.readable(0))

	h.out.Store(true)
	c := h.client("t", []int32{0})
	c.seek("t", 0, 1)
	_, codes := c.poll()
	require.Equal(t, kerr.NotLeaderForPartition.Code, codes[place{"t", 0}], "another broker may be able to read it")
}

// A consumer is in the middle of rows that are merged and deleted, with some of them read ahead.
func TestConsumerGoesOnAcrossAMerge(t *testing.T) {
	h := newHarness(t, defaultCache)
	h.create("t", 2)
	var keys []string
	for range 10 {
		keys = append(keys, h.write("t", []int32{0, 1}, 3, 0))
	}
	c := h.client("t", []int32{0, 1})
	c.perPart = 200
	c.poll()
	c.poll()
	h.merge("t", []int32{1, 0})
	require.Equal(t, make([]error, len(keys)), h.objects.Delete(t.Context(), keys))
	c.catchUp()
}

// slowStore takes as long for a GET as its script says.
type slowStore struct {
	objectstore.Store
	takes func(get int64) time.Duration
	gets  atomic.Int64
}

func (s *slowStore) Get(ctx context.Context, _ string) (io.ReadCloser, error) {
	if err := sleep.For(ctx, s.takes(s.gets.Add(1))); err != nil {
		return nil, err
	}
	return io.NopCloser(strings.NewReader("x")), nil
}

func TestSlowGetIsHedged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowStore{takes: func(get int64) time.Duration {
			if get%50 == 0 {
				return time.Hour
			}
			return 30 * time.Millisecond
		}}
		l := newLoader(store, newMetrics(nil, nil))
		for i := range 500 {
			began := time.Now()
			_, err := l.load(t.Context(), fmt.Sprint(i), 0, 1)
			require.NoError(t, err)
			require.Less(t, time.Since(began), 130*time.Millisecond)
		}
	})
}

func TestHedgingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reads = 1000
		store := &slowStore{takes: func(int64) time.Duration { return time.Second }}
		l := newLoader(store, newMetrics(nil, nil))
		var all sync.WaitGroup
		for i := range reads {
			time.Sleep(time.Millisecond)
			all.Go(func() { _, _ = l.load(t.Context(), fmt.Sprint(i), 0, 1) })
		}
		all.Wait()
		require.Greater(t, store.gets.Load(), int64(reads))
		require.LessOrEqual(t, store.gets.Load(), int64(reads+reads/hedge.Every+hedge.Burst+2))
	})
}

func TestStoreThatStandsStillIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := newLoader(&slowStore{takes: func(int64) time.Duration { return time.Hour }}, newMetrics(nil, nil)), time.Now()
		_, err := l.load(t.Context(), "a", 0, 1)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Less(t, time.Since(began), 70*time.Second)
	})
}
