package read

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// sharedLink shares a rate equally among its GETs.
type sharedLink struct {
	objectstore.Store
	bytesPerSecond int64
	open, begun    atomic.Int64
}

func (l *sharedLink) FillRange(ctx context.Context, _ string, _ int64, into []byte) error {
	const ticksPerSecond = 20
	l.begun.Add(1)
	l.open.Add(1)
	defer l.open.Add(-1)
	for left := int64(len(into)); left > 0; left -= l.bytesPerSecond / ticksPerSecond / l.open.Load() {
		if err := sleep.For(ctx, time.Second/ticksPerSecond); err != nil {
			return err
		}
		storestall.ProgressOf(ctx).Note()
	}
	return nil
}

func cacheBehind(t *testing.T, link *sharedLink) *cache {
	m := newMetrics(nil, nil)
	c := newCache(t.Context(), 256<<20, newLoader(link, m), m)
	t.Cleanup(c.loads.Wait)
	return c
}

// pinObjects asks for whole objects of 4 MiB at once, as that many consumers do.
func pinObjects(c *cache, count int, live bool) (spans []*span) {
	for i := range count {
		s := &span{key: fmt.Sprint(i), to: 4 << 20, live: live, optional: true}
		s.extent = c.pin(s, true, nil)
		spans = append(spans, s)
	}
	return spans
}

func doneAfter(c *cache, wait time.Duration, spans ...*span) int {
	time.Sleep(wait)
	synctest.Wait()
	c.poll(spans)
	return len(filter(spans, func(s *span) bool { return s.done && s.extent.err == nil }))
}

func TestReplaysTakeTurnsOnANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &sharedLink{bytesPerSecond: 4 << 20}
		c := cacheBehind(t, link)
		spans := pinObjects(c, 24, false)
		require.Equal(t, 2, doneAfter(c, 2500*time.Millisecond, spans...))
		require.GreaterOrEqual(t, doneAfter(c, 10*time.Second, spans...), 10)
		require.Equal(t, 24, doneAfter(c, 14*time.Second, spans...))
		require.LessOrEqual(t, link.begun.Load(), int64(24+1), "at most the last is hedged")
	})
}

func TestWideLinkIsSoonFilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cacheBehind(t, &sharedLink{bytesPerSecond: 1 << 40})
		spans := pinObjects(c, 36, false)
		require.Equal(t, 36, doneAfter(c, 150*time.Millisecond, spans...), "in three round trips")
	})
}

func TestSmallReadAtTheTailPassesLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cacheBehind(t, &sharedLink{bytesPerSecond: 4 << 20})
		pinObjects(c, 40, true) // more than the pool holds
		small := &span{key: "small", to: 1000, live: true}
		small.extent = c.pin(small, false, nil)
		require.NotNil(t, small.extent)
		require.Equal(t, 1, doneAfter(c, 100*time.Millisecond, small))
	})
}

func TestReadsArePlannedSmallerOnANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rowBytes = 512 << 10
		c := cacheBehind(t, &sharedLink{bytesPerSecond: 4 << 20})
		pinObjects(c, 10, false)
		plan := func() (sizes []int64) {
			wanted := &cursor{}
			for i := range int64(6) {
				found := &ops.FoundBatch{}
				found.ObjectKey, found.ObjectSize, found.ByteOffset, found.ByteSize = "9", 4<<20, i*rowBytes, rowBytes
				wanted.rows = append(wanted.rows, row{FoundBatch: found})
			}
			for _, s := range c.spansOf([]*cursor{wanted}) {
				sizes = append(sizes, s.to-s.from)
			}
			return sizes
		}
		require.Equal(t, []int64{4 << 20}, plan())
		doneAfter(c, 1500*time.Millisecond)
		require.Equal(t, []int64{turnBytes, turnBytes, turnBytes}, plan())
	})
}
