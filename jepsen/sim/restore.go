package sim

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// archivedWithin is the recovery point, with room for slow PUTs and for a base.
	archivedWithin = 10 * time.Second
	// restoredFor is how long the clients work on the restored cluster.
	restoredFor = 3 * time.Second
	// rebuiltAfter is how long all machines are off.
	rebuiltAfter = 2 * time.Second
)

// restore loses all disks under load, and restores the cluster from its bucket, or from the mirror's copy if there is one.
func (l *mixedLoad) restore(ctx context.Context) {
	random := rand.New(rand.NewPCG(l.scenario.Seed, 7))
	source := l.bucket
	patience := archivedWithin
	if l.mirror != nil {
		source = l.mirror.target
		patience = settleWithin
	}
	l.clients.BeforeDisaster(ctx, l.site())
	var mark uint64
	within(ctx, settleWithin, "nobody leads", func() {
		l.atLeader(ctx, func(_ context.Context, leader *process) { mark = leader.node.Status().AppliedIndex })
	})
	within(ctx, patience, "the recovery point is missed", func() {
		must.Hold(newestEntry(ctx, source) >= mark, "bucket %s lacks entry %d", source.Name(), mark)
	})
	must.Sleep(ctx, ms(random.Int64N(1500)))
	if l.scenario.Mix.Has(mix.Widening) && l.awaitWidening(ctx) != nil {
		must.Sleep(ctx, quickly) // the archive gets the first pass
	}
	lostAt := time.Now()
	l.loseAll(ctx, source)
	l.clients.Stop()
	if random.IntN(2) == 0 {
		l.restoreByCommand(ctx, source, mark, random)
	} else {
		l.awaitCopy(ctx, source) // the nodes would take an archive that grows for that of a running cluster
	}
	l.rebuilt()
	within(ctx, mendWithin, "the cluster is not restored", l.allReady)
	if t := l.wideningTable(ctx); t != nil && t.CommittedAt <= lostAt.UnixMilli() {
		l.reach(restoredInWidening)
	}
	if l.mirror != nil {
		l.awaitMirrorsEnd()
	}
	l.reach(restored)
	l.clients.AfterRestore(ctx, l.site())
	must.Sleep(ctx, restoredFor)
	l.clients.Finish()
}

// loseAll turns all machines off, and gives them empty disks and a way to the bucket. They stay off until rebuilt is called.
func (l *mixedLoad) loseAll(ctx context.Context, bucket *simbucket.Bucket) {
	l.say("all disks are lost")
	l.beginRebuild(l.nodes[0].up().node.Status().ClusterID)
	for _, m := range l.inUse() {
		if p := m.running(); p != nil {
			p.crash(true)
		}
	}
	must.Sleep(ctx, rebuiltAfter)
	for _, m := range l.inUse() {
		within(ctx, mendWithin, m.name+" does not end", func() { must.Hold(m.isVacant(), "its process is still being buried") })
		must.Do(m.disk.wipe())
		m.bucket.Store(bucket.NewPath())
	}
}

// restoreByCommand does what cpnode restore --to does, for a random entry from mark on. Otherwise the nodes restore by themselves.
func (l *mixedLoad) restoreByCommand(ctx context.Context, bucket *simbucket.Bucket, mark uint64, random *rand.Rand) {
	ranges := restorable(ctx, bucket.Objects()).Ranges
	newest := ranges[len(ranges)-1]
	// The oldest entries may leave the window while the restore runs.
	from := max(mark, (newest.First+newest.Last)/2)
	options := archive.RestoreOptions{Objects: bucket.NewPath().NewClient(nil)}
	options.ToIndex = from + random.Uint64N(newest.Last-from+1)
	options.OnLoss = func(loss archive.Loss) error {
		l.fail("a restore lacks objects: %+v", loss)
		return nil
	}
	n := l.nodes[len(l.nodes)-1]
	_, point, err := archive.Restore(ctx, options, n.disk.dir, n.peer())
	must.Do(err)
	must.Do(n.disk.restore(must.Get(n.disk.files())))
	l.say("entry %d is restored from bucket %s", point.Index, bucket.Name())
	l.reach(restoredEarlier)
}

// awaitCopy returns when the bucket has all that the cluster's archive has now.
func (l *mixedLoad) awaitCopy(ctx context.Context, bucket *simbucket.Bucket) {
	want := newestEntry(ctx, l.bucket)
	within(ctx, settleWithin, "the mirror does not catch up", func() {
		must.Hold(newestEntry(ctx, bucket) >= want, "its copy lacks entry %d", want)
	})
}

// newestEntry is the newest that can be restored, or 0.
func newestEntry(ctx context.Context, bucket *simbucket.Bucket) uint64 {
	summary := restorable(ctx, bucket.Objects())
	if summary == nil {
		return 0
	}
	return summary.Ranges[len(summary.Ranges)-1].Last
}

func (l *mixedLoad) awaitMirrorsEnd() {
	select {
	case <-l.mirror.claimed:
		l.reach(failedOver)
	case <-time.After(settleWithin):
		l.fail("the mirror goes on although a cluster has claimed its copy")
	}
}

// beginRebuild keeps the supervisors from starting processes.
func (c *cluster) beginRebuild(lost string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost = lost
	c.isRebuilding = true
}

func (c *cluster) rebuilt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isRebuilding = false
}

func (c *cluster) mayStart() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.isRebuilding
}

// lostCluster is the id of the cluster that has lost its disks, or empty.
func (c *cluster) lostCluster() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lost
}
