package merge

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/internal/kafka/placement"
	"github.com/cpnode/cpnode/ops"
)

// newZones is a cluster that merges by ranges, with so many brokers in each zone.
func newZones(t *testing.T, sizes ...int) *cluster {
	c := newCluster(t, 0)
	for zone, size := range sizes {
		for range size {
			c.join(fmt.Sprint("zone-", zone))
		}
	}
	return c
}

// led is the partitions that a broker of a zone leads.
func led(rank, size int) (all []int) {
	for p := range partitions {
		if placement.Range(placement.Position(mergetest.Topic, int32(p), partitions), size) == rank {
			all = append(all, p)
		}
	}
	return all
}

// zoned is the zones in turn, in each of which every broker commits a full object of the partitions that it leads.
func zoned(sizes ...int) load {
	ticks := 0
	return func(w *world, _ int) {
		ticks++
		for rank := range sizes[ticks%len(sizes)] {
			own := led(rank, sizes[ticks%len(sizes)])
			w.Commit(sourceBytes/len(own), own...)
		}
	}
}

func (c *cluster) sum(of func(*metrics) float64) (total float64) {
	for _, m := range c.mergers {
		total += of(m.metrics)
	}
	return total
}

func bytesRead(m *metrics) float64    { return testutil.ToFloat64(m.read) }
func bytesWritten(m *metrics) float64 { return testutil.ToFloat64(m.bytes) }
func runsRefused(m *metrics) float64  { return testutil.ToFloat64(m.refused) }

// holdUpper runs slots in which only level 0 is merged.
func (c *cluster) holdUpper(slots int, l load) {
	c.run(slots, func(w *world, n int) {
		if l != nil {
			l(w, n)
		}
		for _, m := range c.mergers {
			m.upperDone = (w.Clock.Now().Add(maxSlot/objectsPerSlot + time.Microsecond - m.config.MinAge).UnixMilli()) / m.intervalMs()
		}
	})
}

func TestRowsGrowWithTheBrokersAndAllWorkInEachPass(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: merges the load of 12 brokers")
	}
	rowSize := map[int]int64{}
	for _, n := range []int{1, 2, 4} {
		c := newZones(t, n, n, n)
		c.holdUpper(3, zoned(n, n, n))
		c.holdUpper(3, nil)
		c.requireMerged()
		sources, _ := c.Bucket.Counts()
		require.Equal(t, c.Commits, sources, "each source object is read once")
		rowSize[n] = int64(c.Commits) * sourceBytes / c.RowsOfLevel(1)
		var first []float64
		for i, m := range c.mergers {
			first = append(first, bytesWritten(m.metrics))
			require.InEpsilon(t, c.Commits*sourceBytes/(3*n), first[i], 0.1, "broker %d of %d at level 0", i, 3*n)
		}

		c.run(2, nil)
		c.requireMerged()
		for i, m := range c.mergers {
			require.InEpsilon(t, first[i], bytesWritten(m.metrics)-first[i], 0.2, "broker %d of %d at level 1", i, 3*n)
		}
		_, all := c.Bucket.Counts()
		t.Logf("%d brokers: rows of %d bytes at level 1, %d GETs for %d objects", 3*n, rowSize[n]*scale, all, c.Commits)
		require.LessOrEqual(t, all, 2*c.Commits)
		require.InEpsilon(t, c.sum(bytesWritten), c.sum(bytesRead), 0.05)
		require.Zero(t, c.sum(runsRefused))
	}
	require.InEpsilon(t, 2*rowSize[1], rowSize[2], 0.1)
	require.InEpsilon(t, 4*rowSize[1], rowSize[4], 0.1)
}

func TestUnequalZonesStayBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: merges the load of up to 11 brokers")
	}
	for _, sizes := range [][]int{{4, 4, 3}, {1, 5}, {3}} {
		c := newZones(t, sizes...)
		c.holdUpper(4, zoned(sizes...))
		c.holdUpper(3, nil)
		c.requireMerged()
		sources, _ := c.Bucket.Counts()
		require.LessOrEqual(t, sources, 2*c.Commits, "%v", sizes)
		require.Less(t, c.sum(bytesRead), 1.5*c.sum(bytesWritten), "%v", sizes)
		require.Zero(t, c.sum(runsRefused), "%v", sizes)
		for i, m := range c.mergers {
			require.Positive(t, bytesWritten(m.metrics), "broker %d of %v", i, sizes)
		}
	}
}

// thin is one object of each of so many ranges, with a few of its partitions.
func thin(ranges int) load {
	return func(w *world, n int) {
		own := led(n%ranges, ranges)
		w.Commit(sourceBytes/32, slices.Concat(own[:8], own[len(own)-8:])...)
	}
}

func TestRangesChangeWhileSlotsArePrepared(t *testing.T) {
	c := newZones(t, 2, 2)
	c.pause(4, thin(2))
	c.pause(2, nil)
	prepared := 0
	for i, m := range c.mergers {
		if int(m.slotOf(sourceFile{committed: c.Found(0)[0].LogAppendTimestamp}))%2 == i/2 { // it has the first turn
			continue
		}
		_, err := m.step(t.Context())
		require.NoError(t, err)
		require.NotNil(t, m.prepared)
		prepared++
	}
	require.Equal(t, 2, prepared)
	c.join("zone-0")
	c.join("zone-1")
	c.run(1, thin(3))
	c.stopped[0] = true
	c.Do(&ops.FenceBrokerRequest{BrokerID: c.ids[0]})
	c.run(2, thin(3))
	c.run(3, nil)
	c.requireMerged()
	sources, _ := c.Bucket.Counts()
	require.LessOrEqual(t, sources, 2*c.Commits)
}

func TestARangeWhoseBrokersNeverMergeIsRescued(t *testing.T) {
	c := newZones(t, 3)
	c.stopped[0], c.stopped[1] = true, true
	c.run(3, thin(3))
	c.run(1, nil)
	require.GreaterOrEqual(t, c.mergers[2].Lag(), maxSlot, "it reports the other ranges too")
	c.run(7, nil)
	require.Zero(t, c.mergers[2].Lag())
	c.requireMerged()
	sources, _ := c.Bucket.Counts()
	require.Equal(t, c.Commits, sources)
}

func TestATrickleOfAnotherRangeIsLeftToItsBroker(t *testing.T) {
	c := newZones(t, 2)
	ticks := 0
	c.run(40, func(w *world, _ int) {
		if ticks++; ticks%objectsPerSlot == 0 {
			w.Commit(100, led(1, 2)[0])
		}
	})
	require.Zero(t, bytesWritten(c.mergers[0].metrics))
	require.Positive(t, bytesWritten(c.mergers[1].metrics))
}

// Behind a load balancer every object has a little of every range.
func TestWideObjectsAreStillReadOnce(t *testing.T) {
	c := newZones(t, 6)
	c.pause(2, sparse)
	c.holdUpper(2, sparse)
	c.holdUpper(3, nil)
	c.requireMerged()
	sources, _ := c.Bucket.Counts()
	require.LessOrEqual(t, sources, 2*c.Commits)
}
