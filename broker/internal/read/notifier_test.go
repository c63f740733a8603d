package read

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// busyWatcher reports a change of another log each second.
type busyWatcher struct{ watching atomic.Bool }

func (w *busyWatcher) WatchLogs(ctx context.Context) iter.Seq[api.LogChanges] {
	return func(yield func(api.LogChanges) bool) {
		w.watching.Store(true)
		defer w.watching.Store(false)
		for changes := (api.LogChanges{Reset: true}); yield(changes) && sleep.For(ctx, time.Second) == nil; {
			changes = api.LogChanges{Logs: []ops.LogRef{{Partition: 9}}}
		}
	}
}

func TestWatchPausesWithoutSubscribers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, watcher, p := newNotifier(), &busyWatcher{}, &partition{}
		p.inbox = &inbox{wake: make(chan struct{}, 1)}
		go n.watch(t.Context(), watcher.WatchLogs)
		for range 2 {
			time.Sleep(2 * watchIdleTimeout)
			require.False(t, watcher.watching.Load())
			n.subscribe(p, ops.LogRef{})
			time.Sleep(2 * watchIdleTimeout)
			require.True(t, watcher.watching.Load())
			require.Equal(t, []*partition{p}, n.take(p.inbox), "its log may have changed before the watch began")
			n.unsubscribe(p)
		}
	})
}
