package read

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/hedge"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storestall"
	"github.com/cpnode/cpnode/objectstore"
)

// narrowLink shares a rate equally among its GETs.
type narrowLink struct {
	objectstore.Store
	open, begun atomic.Int64
}

func (l *narrowLink) FillRange(ctx context.Context, _ string, _ int64, into []byte) error {
	const bytesPerTick, tick = 10_000, 100 * time.Millisecond
	l.begun.Add(1)
	l.open.Add(1)
	defer l.open.Add(-1)
	for left := int64(len(into)); left > 0; left -= bytesPerTick / l.open.Load() {
		if err := sleep.For(ctx, tick); err != nil {
			return err
		}
		storestall.ProgressOf(ctx).Note()
	}
	return nil
}

func TestGetsThatShareANarrowLinkAreNotThrownAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const gets = 24
		link := &narrowLink{}
		l := newLoader(link, newMetrics(nil, nil))
		var all sync.WaitGroup
		for i := range gets {
			all.Go(func() {
				if _, err := l.load(t.Context(), fmt.Sprint(i), 0, 100_000); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		require.LessOrEqual(t, link.begun.Load(), int64(gets+hedge.Burst+4), "only the first seconds have hedges")
		require.True(t, l.congestion.holds())
		time.Sleep(congestedFor)
		require.False(t, l.congestion.holds())
	})
}

func TestReplaysTakeTurnsOnACongestedLink(t *testing.T) {
	for congested, want := range map[bool]int64{false: 20, true: congestedLoads} {
		synctest.Test(t, func(t *testing.T) {
			var begun atomic.Int64
			c := newCache(t.Context(), minCapacity, func(ctx context.Context, _ string, _, _ int64) ([]byte, error) {
				begun.Add(1)
				return nil, sleep.For(ctx, time.Hour)
			}, newMetrics(nil, nil))
			c.isCongested = func() bool { return congested }
			for i := range 20 {
				c.pin(&span{key: fmt.Sprint(i), to: 1000}, true, nil)
			}
			c.pin(&span{key: "tail", to: 1000, live: true}, true, nil)
			synctest.Wait()
			require.Equal(t, want+1, begun.Load())
		})
	}
}
