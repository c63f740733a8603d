package recovery

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/tables"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Mirror is the row of the runner's table for `cpnode archive mirror`. In the middle of each fault the copy is restored and checked,
// and after the fault it must catch up. A run ends with the loss of the source, and a failover.
var Mirror = runner.Workload{
	Name: "mirror", Run: runMirror, Bucket: true, Shared: []string{"kill"},
	Faults: []runner.Fault{
		mirrorFault("kill-mirror", (*mirrored).killMirror),
		mirrorFault("pause-mirror", (*mirrored).pauseMirror),
		mirrorFault("down-mirror", (*mirrored).keepMirrorDown),
		mirrorFault("two-mirrors", (*mirrored).runTwoMirrors),
		mirrorFault("broken-source", func(m *mirrored, ctx context.Context) { m.breakDoor(ctx, m.sourceDoor) }),
		mirrorFault("broken-target", func(m *mirrored, ctx context.Context) { m.breakDoor(ctx, m.targetDoor) }),
		mirrorFault("refused-objects", func(m *mirrored, ctx context.Context) { m.refusePuts(ctx, ops.IsBrokerKey) }),
		mirrorFault("refused-files", func(m *mirrored, ctx context.Context) { m.refusePuts(ctx, isDataFile) }),
		mirrorFault("refused-merged", (*mirrored).refuseMerged),
		mirrorFault("corrupt-inputs", (*mirrored).corruptInputs),
		mirrorFault("damage", (*mirrored).damageAndRepair),
		mirrorFault("restore", (*mirrored).restoreNewest),
		mirrorFault("restore-earlier", (*mirrored).restoreOldest),
		mirrorFault("restore-unseen", (*mirrored).restoreUnseen),
	},
	Quick: []string{"refused-objects", "restore-earlier"},
}

const (
	// copyWindow is longer than the source's, so the copy needs objects that the source has deleted.
	copyWindow = 2 * window
	// longPatience allows for a cluster whose clock a fault has left ahead, so that it deletes nothing until that time has come.
	longPatience = 3 * localcluster.Patience
)

// What a run counts.
const (
	drills         = "restores from the copy"
	verifiedStates = "verified states"
	comparedItems  = "compared acknowledgements"
	comparedCopies = "compared outputs of the group"
	comparedRows   = "compared rows"
)

// mirrored is one run of Mirror.
type mirrored struct {
	*scenario
	target                 *target
	sourceDoor, targetDoor *door
	processes              *localcluster.Cluster // the mirrors
	mirror                 *mirrorProcess
	histories              map[string]*history // by cluster id
	censuses               []census
	counts                 report.Counts
}

// history is what the copy of one cluster of the source is held against.
type history struct {
	acks *ledger
	// The copy has had the entry at index, and all that was acknowledged before copiedAt.
	index    uint64
	copiedAt time.Time
}

func mirrorFault(name string, inject func(*mirrored, context.Context)) runner.Fault {
	return runner.Own(name, func(m *mirrored, ctx context.Context) {
		inject(m, ctx)
		m.awaitCopy(ctx)
	})
}

// Meet implements runner.Target.
func (m *mirrored) Meet(ctx context.Context, name string) {
	if name == nemesis.KindUpgrade { // the mirror must not replay a feature level that it does not know
		m.mirror.Kill()
	}
	m.inject(ctx, name)
	m.mirror.start()
	m.drill(ctx)
	m.awaitCopy(ctx)
}

func runMirror(ctx context.Context, t *runner.Testbed) {
	t.OpenBucket(ctx, s3sim.Latency{Put: 10 * time.Millisecond, Get: 5 * time.Millisecond})
	s := &scenario{Testbed: t, bucket: &bucket{objects: t.Objects, s3: t.Bucket}, acks: &ledger{items: map[item]span{}}}
	defer s.stopAll()
	m := &mirrored{scenario: s, target: openTarget(ctx, t), histories: map[string]*history{}, counts: report.Counts{}}
	m.censuses = []census{{"the source", t.Objects, map[string]int64{}}, {"the copy", m.target.objects, map[string]int64{}}}
	m.prepareMirrors()
	defer m.processes.Close()
	m.begin(ctx)
	m.InjectAll(ctx, m)
	m.awaitDeletions(ctx)
	must.In("the loss of the source", func() { m.loseSource(ctx) })
	must.In("the failover", func() { m.failOver(ctx) })
	m.Say("%s", m.counts)
	must.Do(m.counts.Require(report.Counts{drills: 2, comparedItems: 100, comparedCopies: 10, comparedRows: 10, comparedMerges: 1}))
}

// begin starts the mirror when the source is already deleting, and every state in its window has the table.
func (m *mirrored) begin(ctx context.Context) {
	g := m.newSource()
	must.Do(g.Start(ctx))
	g.id = g.status(ctx).ClusterID
	createTopics(ctx, g)
	createCopiedTopic(ctx, g)
	m.goOnWith(ctx, g)
	must.Await(ctx, "a version of the table", func() bool { return tables.Describe(ctx, g.client).Version > 0 })
	m.awaitSourceFloor(ctx, g.appliedIndex(ctx))
	m.awaitDeletion(ctx)
	m.mirror = m.newMirror()
	m.awaitCopy(ctx)
}

func (m *mirrored) newSource() *generation {
	g := m.newGeneration()
	tables.ShortenRetention(g.Cluster)
	g.Environ = append(g.Environ, "CPNODE_SCRUB_PERIOD_MS="+ms(scrubPeriod))
	return g
}

// goOnWith makes a cluster the source, and starts its clients.
func (m *mirrored) goOnWith(ctx context.Context, g *generation) {
	m.current = g
	m.histories[g.id] = &history{acks: m.acks}
	g.load = startWriters(ctx, g, m.acks)
	g.load.copyKept()
	stop := tables.StartProducers(ctx, g.KafkaAddrs())
	g.load.running.Go(func() {
		<-g.load.ctx.Done()
		stop()
	})
}

// appliedIndex covers all that has been acknowledged.
func (g *generation) appliedIndex(ctx context.Context) uint64 {
	var info api.Info
	must.Retry(ctx, "the applied index", func() {
		must.Get(g.client.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1}, api.Observe(&info)))
	})
	return info.AppliedIndex
}

func (m *mirrored) awaitSourceFloor(ctx context.Context, index uint64) {
	must.RetryWithin(ctx, longPatience, "the source's floor", func() {
		floor := m.current.floor(ctx)
		must.Hold(floor > index, "it is at %d, and has not passed %d", floor, index)
	})
}

// awaitCopy waits until the copy has all that is acknowledged now. Later restores from it must find that.
func (m *mirrored) awaitCopy(ctx context.Context) {
	at := time.Now()
	index := m.current.appliedIndex(ctx)
	var listed archive.Summary
	err := localcluster.Within(ctx, longPatience, "the mirror", func() (bool, error) {
		must.Sleep(ctx, mirrorInterval)
		listed = m.target.archiveOf(ctx, m.current.id)
		return endOf(listed) >= index, m.mirror.failure()
	})
	must.Hold(err == nil, "%s: it is at index %d instead of %d: %w", noProgress, endOf(listed), index, err)
	h := m.histories[m.current.id]
	h.index = index
	h.copiedAt = at
	for _, c := range m.censuses {
		c.countDeleted(ctx) // for its listing
	}
	m.counts[comparedMerges] += m.stores().CompareMerged(ctx)
	m.Say("  the copy has caught up with index %d", index)
}

// endOf is the newest index that can be restored, or 0.
func endOf(s archive.Summary) uint64 {
	if len(s.Ranges) == 0 {
		return 0
	}
	return s.Ranges[len(s.Ranges)-1].Last
}

// awaitDeletions fails a run in which the source or the copy has not deleted both objects and files of the table, or in which
// nothing is merged or compacted.
func (m *mirrored) awaitDeletions(ctx context.Context) {
	var deleted report.Counts
	must.RetryWithin(ctx, longPatience, "deletions in both stores", func() {
		must.Sleep(ctx, mirrorInterval)
		deleted = report.Counts{}
		for _, c := range m.censuses {
			objects, files := c.countDeleted(ctx)
			must.Hold(objects > 0 && files > 0, "%s has deleted %d objects and %d files of the table", c.name, objects, files)
			deleted["objects deleted from "+c.name] = objects
			deleted["files deleted from "+c.name] = files
		}
	})
	m.counts.Add(deleted)
	for _, metric := range []string{"cpnode_merger_batches_replaced_total", "cpnode_compactor_records_removed_total"} {
		must.Await(ctx, metric+" to rise", func() bool { return m.current.metric(ctx, metric) > 0 })
	}
}
