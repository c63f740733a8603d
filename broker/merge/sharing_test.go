package merge

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/worker"
)

// The cluster of these tests is one of 50 MB/s with all sizes divided by scale.
const (
	scale          = 64
	sourceBytes    = 8 << 20 / scale
	objectsPerSlot = 60
	partitions     = 200
)

// cluster is a world with sharing mergers, which it runs step by step on the world's clock.
type cluster struct {
	*world
	mergers []*Merger
	ids     []int32
	wake    []time.Time // of each merger
	stopped map[int]bool
}

// newCluster puts each broker into a zone of its own, so that all brokers take turns in one range.
func newCluster(t *testing.T, brokers int) *cluster {
	c := &cluster{world: newWorld(t, partitions, nil), stopped: map[int]bool{}}
	for zone := range brokers {
		c.join(fmt.Sprint("zone-", zone))
	}
	return c
}

// join adds a broker in a zone.
func (c *cluster) join(zone string) {
	config := DefaultConfig()
	config.MinAge, config.MaxObjectBytes = 10*time.Second, config.MaxObjectBytes/scale
	plane := struct {
		ControlPlane
		Planner
	}{c.world, c.planner()}
	node := fmt.Sprint("node-", len(c.mergers))
	b := c.Do(&ops.RegisterNodeBrokerRequest{NodeID: node, IncarnationID: node, Rack: zone}).(*ops.RegisterNodeBrokerResponse)
	c.Do(&ops.UnfenceBrokerRequest{BrokerID: b.BrokerID})
	m := NewShared(config, plane, node, c.Bucket, c.KeyPrefix, worker.Deps{Clock: c.Clock})
	m.sizes = sizes{window: defaultSizes.window / scale, buffer: defaultSizes.buffer / scale}
	c.T.Cleanup(m.buffer.release)
	c.mergers, c.ids, c.wake = append(c.mergers, m), append(c.ids, b.BrokerID), append(c.wake, time.Time{})
}

// load commits the nth object.
type load func(w *world, n int)

func dense(w *world, _ int) { w.Commit(sourceBytes/partitions, sequence(0, 1)...) }

// thirds is producers without a zone: each of three brokers has its own partitions.
func thirds(w *world, n int) { w.Commit(3*sourceBytes/partitions-30, sequence(n%3, 3)...) }

// sparse is a sticky partitioner: an object has larger batches of some partitions.
func sparse(w *world, n int) {
	some := rand.New(rand.NewPCG(1, uint64(n))).Perm(partitions)[:partitions/8]
	slices.Sort(some)
	w.Commit(sourceBytes/len(some), some...)
}

func sequence(from, step int) (all []int) {
	for p := from; p < partitions; p += step {
		all = append(all, p)
	}
	return all
}

// run lets so many slots pass, with or without a load. Mergers wake up when they asked to.
func (c *cluster) run(slots int, l load) {
	for range slots * objectsPerSlot {
		if l != nil {
			l(c.world, c.Commits)
		}
		c.Clock.Advance(maxSlot/objectsPerSlot + time.Microsecond)
		for i, m := range c.mergers {
			if !c.stopped[i] && !c.Clock.Now().Before(c.wake[i]) {
				wait, err := m.step(c.T.Context())
				require.NoError(c.T, err)
				c.wake[i] = c.Clock.Now().Add(wait)
			}
		}
	}
}

// pause lets a backlog build up.
func (c *cluster) pause(slots int, l load) {
	before := c.stopped
	c.stopped = map[int]bool{}
	for i := range c.mergers {
		c.stopped[i] = true
	}
	c.run(slots, l)
	c.stopped = before
}

func (c *cluster) requireMerged() {
	require.Zero(c.T, c.RowsOfLevel(0))
	for p := 0; p < partitions; p += 7 {
		c.Verify(p, 0)
	}
}

func TestSharedMergingReadsEachSourceObjectOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		brokers int
		load    load
		backlog bool
		long    bool
	}{
		"dense":              {3, dense, false, true},
		"sparse":             {3, sparse, false, false},
		"thirds":             {3, thirds, false, true},
		"dense, in arrears":  {3, dense, true, true},
		"sparse, in arrears": {3, sparse, true, false},
		"one broker":         {1, dense, false, true},
		"twelve brokers":     {12, dense, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.long && testing.Short() {
				t.Skip("-short: merges a dense load; the sparse ones run")
			}
			c := newCluster(t, tc.brokers)
			if tc.backlog {
				c.pause(6, tc.load)
			} else {
				c.run(6, tc.load)
			}
			c.run(4, nil)
			c.requireMerged()
			sources, all := c.Bucket.Counts()
			t.Logf("%d objects, %d GETs; rows by level: %d, %d", c.Commits, all, c.RowsOfLevel(1), c.RowsOfLevel(2))
			require.Equal(t, c.Commits, sources)
			require.LessOrEqual(t, all, 2*c.Commits)
			require.LessOrEqual(t, c.RowsOfLevel(1)+c.RowsOfLevel(2), int64(partitions*(minDepth+3)))
			require.Positive(t, c.RowsOfLevel(2))
			for i, m := range c.mergers {
				require.Zero(t, testutil.ToFloat64(m.metrics.refused))
				require.True(t, tc.brokers > 6 || testutil.ToFloat64(m.metrics.bytes) > float64(c.Commits*sourceBytes/tc.brokers/2),
					"broker %d did little", i)
			}
		})
	}
}

func TestBrokersWorkAheadOfTheirTurn(t *testing.T) {
	c := newCluster(t, 3)
	first := int(c.mergers[0].slotOf(sourceFile{committed: c.Clock.Now().UnixMilli()}) % 3)
	c.pause(3, sparse)
	c.pause(2, nil)
	c.stopped[first] = true
	c.run(1, nil)
	sources, _ := c.Bucket.Counts()
	require.Equal(t, 2*objectsPerSlot, sources)
	require.Zero(t, c.RowsOfLevel(1), "their swaps wait")
	c.stopped[first] = false
	c.run(1, nil)
	c.requireMerged()
	sources, _ = c.Bucket.Counts()
	require.Equal(t, 3*objectsPerSlot, sources)
}

func TestOthersTakeOverFromABrokerThatDies(t *testing.T) {
	c := newCluster(t, 3)
	first := int(c.mergers[0].slotOf(sourceFile{committed: c.Clock.Now().UnixMilli()}) % 3)
	victim := (first + 1) % 3
	c.pause(4, sparse)
	_, err := c.mergers[victim].step(t.Context())
	require.NoError(t, err)
	require.NotNil(t, c.mergers[victim].prepared, "it dies between its puts and its swaps")
	c.stopped[victim] = true
	c.run(1, sparse)
	c.Do(&ops.FenceBrokerRequest{BrokerID: c.ids[victim]})
	c.run(1, sparse)
	c.run(3, nil)
	c.requireMerged()
	sources, _ := c.Bucket.Counts()
	require.LessOrEqual(t, sources, c.Commits+2*objectsPerSlot)
}

func TestBrokersThatNeverMergeOnlyDelay(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: merges for many turns of all brokers")
	}
	c := newCluster(t, 3)
	c.stopped[0], c.stopped[1] = true, true
	for range 12 {
		c.run(1, sparse)
		require.Less(t, c.mergers[2].Lag(), 2*takeoverDelay+2*maxSlot)
	}
	c.run(3*shardTurns, nil)
	c.requireMerged()
	for p := range partitions {
		require.Less(t, c.Rows(p), int64(2*minDepth+4), "partition %d", p)
	}
}

func TestTrickleIsSweptByOneBrokerAtATime(t *testing.T) {
	c := newCluster(t, 3)
	ticks := 0
	c.run(100, func(w *world, _ int) {
		if ticks++; ticks%objectsPerSlot == 0 {
			w.Commit(100, 0, 1+w.Commits)
		}
	})
	sources, _ := c.Bucket.Counts()
	require.Equal(t, 3*sweepFiles, sources)
	require.Equal(t, 3, c.mergedObjects())
	c.Verify(0, 0)
}

// `worker run merger` merges without regard to turns.
func TestRowsThatAnotherMergerTookAreLeftToIt(t *testing.T) {
	c := newCluster(t, 3)
	first := int(c.mergers[0].slotOf(sourceFile{committed: c.Clock.Now().UnixMilli()}) % 3)
	c.pause(3, sparse)
	c.pause(7, nil)
	c.stopped[first] = true
	c.run(1, nil)
	written := c.once().Objects
	c.run(1, nil)
	c.requireMerged()
	require.EqualValues(t, written, c.mergedObjects(), "what the others had prepared is deleted")
}
