package purger

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/worker"
)

func TestOrphansAreCountedPartByPart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	objects := objectstore.NewMemory(w.clock.Now)
	w.create(1)
	putObject(t, objects, "a", "12")
	w.commit(objects, "b", 1)
	putObject(t, objects, "c", "345")
	w.clock.Advance(OrphanAge + time.Second)
	putObject(t, objects, "young", "under way")
	s := NewOrphanScanner(OrphanScannerConfig{Interval: time.Second, MaxObjectsPerCycle: 2}, w, objects, worker.Deps{Clock: w.clock})
	cycle := func(want ScanTotals, shown int) {
		t.Helper()
		totals, err := s.RunOnce(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, totals)
		require.Equal(t, shown, int(testutil.ToFloat64(s.orphans)))
	}
	cycle(ScanTotals{2, 1, 2, true}, 1)
	cycle(ScanTotals{4, 2, 5, false}, 2)
	require.NoError(t, objects.Delete(t.Context(), []string{"a"})[0])
	cycle(ScanTotals{2, 1, 3, true}, 2)

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	require.Eventually(t, func() bool {
		w.clock.Advance(time.Second)
		return testutil.ToFloat64(s.bytes) == 3
	}, time.Minute, 10*time.Millisecond)
	stop()
	running.Wait()
	require.Zero(t, testutil.ToFloat64(s.orphans))
}

func TestObjectsOfOtherClustersAreNotCounted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	status, err := w.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	objects := objectstore.NewMemory(w.clock.Now)
	putObject(t, objects, status.ClusterID+"/1", "12")
	putObject(t, objects, strings.Repeat("a", 32)+"/1", "345")
	w.clock.Advance(OrphanAge + time.Second)
	scan := func(index FileIndex) ScanTotals {
		totals, err := NewOrphanScanner(OrphanScannerConfig{}, index, objects, worker.Deps{Clock: w.clock}).RunOnce(t.Context())
		require.NoError(t, err)
		return totals
	}
	require.Equal(t, ScanTotals{Objects: 2, Orphans: 1, OrphanBytes: 2}, scan(w))
	require.Equal(t, scan(w), scan(struct{ FileIndex }{w}), "a wrapper recognizes the same objects")
}

// unsorted lists the same keys whatever it is asked.
type unsorted struct {
	objectstore.Store
	keys []string
}

func (u unsorted) List(_ context.Context, _, _ string, fn func(objectstore.Object) bool) error {
	for _, key := range u.keys {
		if !fn(objectstore.Object{Key: key, Size: 1}) {
			break
		}
	}
	return nil
}

func TestScanOfAnUnsortedListingEnds(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	objects := unsorted{objectstore.NewMemory(w.clock.Now), []string{"c", "a", "d", "b"}}
	for _, key := range objects.keys {
		putObject(t, objects, key, "x")
	}
	totals, err := NewOrphanScanner(OrphanScannerConfig{MaxObjectsPerCycle: 2}, w, objects, worker.Deps{Clock: w.clock}).RunOnce(t.Context())
	require.NoError(t, err)
	require.Equal(t, ScanTotals{Objects: 4, Orphans: 4, OrphanBytes: 4}, totals)
}
