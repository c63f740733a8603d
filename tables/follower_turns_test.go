package tables

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// watcher is a follower that looks at a table with a backlog, on a simulated clock.
type watcher struct {
	*follower
	table ops.DescribeTableResponse
	clock time.Time
}

const watchedLag = 5 * time.Minute

func newWatcher() *watcher {
	w := &watcher{clock: time.Unix(1e9, 0)}
	c := NewConverter(Config{Broker: "b", Logger: slog.New(slog.DiscardHandler)})
	c.now = func() time.Time { return w.clock }
	w.table.TableInfo = ops.TableInfo{State: ops.TableActive, Version: 1, Writer: "a"}
	w.table.Partitions = []ops.TablePartition{{EndOffset: 1, PendingSince: w.clock.UnixMilli()}}
	w.follower = c.newFollower(&w.table.TableInfo)
	w.worksAfter(0, 1)
	return w
}

func (w *watcher) view() *view {
	return &view{DescribeTableResponse: &w.table, backlog: BacklogOf(&w.table), maxLag: watchedLag}
}

func (w *watcher) worksAfter(d time.Duration, rank int) bool {
	w.clock = w.clock.Add(d)
	w.schedule.observe(w.view(), w.clock)
	return w.hasTurn(w.view(), rank)
}

func TestTheNextBrokerStepsInOnlyWhileATableMakesNoProgress(t *testing.T) {
	w := newWatcher()
	require.False(t, w.worksAfter(watchedLag, 1))
	w.table.Version++
	require.False(t, w.worksAfter(time.Hour, 1), "the first broker works through a backlog")
	require.False(t, w.worksAfter(watchedLag+takeoverDelay, 2))
	require.True(t, w.worksAfter(0, 1))

	w.table.Version++
	w.table.Writer = "b"
	require.True(t, w.worksAfter(time.Second, 1))
	w.table.Version++
	w.table.Writer = "a"
	require.False(t, w.worksAfter(time.Second, 1), "the first broker is back")
}

func TestARoundBeginsAsLateAsItsDurationAllows(t *testing.T) {
	w := newWatcher()
	dueIn := func() time.Duration { return w.dueIn(w.view()) }
	require.Equal(t, 270*time.Second, dueIn())
	w.schedule.roundTime = time.Minute
	require.Equal(t, 180*time.Second, dueIn())
	w.table.Partitions[0].PendingSince += time.Hour.Milliseconds()
	w.clock = w.clock.Add(180 * time.Second)
	require.Zero(t, dueIn(), "the leader's clock is ahead")
}

func TestEachTableHasOneFirstBrokerAndTheyAreSpread(t *testing.T) {
	brokers := []string{"a", "b", "c"}
	total := 0
	for _, name := range brokers {
		c := NewConverter(Config{Broker: name})
		c.brokers.Store(&brokers)
		owned := 0
		for id := range byte(99) {
			if c.rank(store.TableID{id}) == 0 {
				owned++
			}
		}
		require.InDelta(t, 33, owned, 12)
		total += owned
	}
	require.Equal(t, 99, total)
}

func TestATableIsReloadedAfterTheCommitOfAnotherBroker(t *testing.T) {
	w := newWatcher()
	w.setLoaded(&iceberg.Table{Path: "own"})
	see := func(metadata string) state {
		w.table.Metadata = metadata
		w.noticeOtherVersion(w.view().DescribeTableResponse)
		return w.state
	}
	require.Equal(t, loaded, see("earlier"), "the stale read lags behind this broker's commit")
	require.Equal(t, loaded, see("own"))
	require.Equal(t, loaded, see("later"))
	require.Equal(t, unloaded, see("later"))
}
