package recovery

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/tables"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Findings of the workload Mirror. Package seeded looks for these words.
const (
	segmentFirst     = "the copy has a state without its objects"
	neededDeleted    = "the mirror has deleted an object that the copy needs"
	strangerFollowed = "the mirror has followed a new cluster"
	tableIncomplete  = "the copy lacks files of a table"
	notRestorable    = "the copy cannot be restored"
	copyWentBack     = "the copy has lost what it had"
	noProgress       = "the copy does not catch up"
	notStopped       = "the mirror does not stop"
	claimIgnored     = "a mirror has changed a claimed copy"
)

// drillSoon is a drill in the middle of the mirror's next puts.
func (m *mirrored) drillSoon(ctx context.Context) {
	m.awaitRandomPut(ctx)
	m.drill(ctx)
}

// drill restores a clone of the copy while the mirror goes on. The restore is read-only, since the source's nodes still run.
func (m *mirrored) drill(ctx context.Context) {
	m.target.freeze(ctx)
	m.verifyWindow(ctx)
	g := m.newSingleNode(m.target.clone.flags)
	err := m.restore(ctx, g, "--read-only")
	must.Hold(err == nil, "%s: %w", notRestorable, err)
	m.checkRestored(ctx, g, m.target.clone.objects)
	g.stop()
	must.Do(os.RemoveAll(g.Nodes[0].Dir))
}

// newSingleNode has default settings, so it deletes nothing within a run.
func (m *mirrored) newSingleNode(storeFlags []string) *generation {
	c := must.Get(localcluster.New(m.Binary(), m.Path(m.newDir()), "a"))
	c.Flags = storeFlags
	return m.addGeneration(c, storeFlags)
}

// verifyWindow verifies the newest state of the clone, the oldest, and a random one. They may be of different clusters.
func (m *mirrored) verifyWindow(ctx context.Context) {
	type clusterRange struct {
		archive.Range
		cluster string
	}
	var ranges []clusterRange
	for _, listed := range must.Get(archive.Inspect(ctx, m.target.clone.objects)) {
		for _, r := range listed.Ranges {
			ranges = append(ranges, clusterRange{r, listed.ClusterID})
		}
	}
	must.Hold(len(ranges) > 0, "%s: it has no state", notRestorable)
	var group errgroup.Group
	verify := func(r clusterRange, index uint64) {
		flags := slices.Concat(m.target.clone.flags, []string{"--cluster", r.cluster, "--to", fmt.Sprint(index)})
		group.Go(func() error { return must.Try(func() { m.verifyState(ctx, flags) }) })
		m.counts[verifiedStates]++
	}
	newest := ranges[len(ranges)-1]
	verify(newest, newest.Last)
	verify(ranges[0], ranges[0].First)
	some := ranges[m.Random.IntN(len(ranges))]
	verify(some, some.First+m.Random.Uint64N(some.Last-some.First+1))
	must.Do(group.Wait())
}

func (m *mirrored) verifyState(ctx context.Context, flags []string) {
	v, err := cluster.VerifyArchive(ctx, m.Binary(), flags...)
	must.Hold(err == nil, "%s: %w", notRestorable, err)
	where := fmt.Sprintf("index %d of cluster %s", v.Point.Index, v.Point.ClusterID)
	for _, key := range v.Objects.MissingKeys {
		if m.target.hadAtFreeze(key) {
			must.Fail("%s: %s needs %s", neededDeleted, where, key)
		}
		must.Fail("%s: %s needs %s", segmentFirst, where, key)
	}
	must.Hold(v.Tables.Complete(), "%s: %s: %+v", tableIncomplete, where, v.Tables)
	must.Hold(v.Clean, "%s: %s: %+v", notRestorable, where, v)
}

// checkRestored starts a node that was restored from the copy, and holds it against the history of the cluster that it comes from.
func (m *mirrored) checkRestored(ctx context.Context, g *generation, objects objectstore.Store) {
	h := m.histories[g.from.ClusterID]
	must.Hold(h != nil, "%s: %s", strangerFollowed, g.from.ClusterID)
	newest := m.histories[m.current.id]
	must.Hold(h == newest || newest.index == 0, "%s: it is back at cluster %s", copyWentBack, g.from.ClusterID)
	must.Hold(g.from.Index >= h.index, "%s: it ends at index %d, and had %d", copyWentBack, g.from.Index, h.index)
	must.Do(g.Start(ctx))

	acks := h.acks.fork()
	held := readAll(ctx, g, acks)
	lost := must.Get(acks.settle(held))
	must.Hold(lost.count == 0 || lost.ackedAt.After(h.copiedAt), "%s: %s", copyWentBack, lost.oldest)
	copies := checkCopies(ctx, g, held)
	rows := tables.Check(ctx, g.KafkaAddrs(), g.client, objects)
	m.counts[drills]++
	m.counts[comparedItems] += len(acks.items)
	m.counts[comparedCopies] += copies
	m.counts[comparedRows] += rows
	m.Say("  restored index %d from the copy: %d acknowledgements without the last %d, %d outputs of the group, %d rows",
		g.from.Index, len(acks.items), lost.count, copies, rows)
}

// checkWritable demands that the cluster owns its new place.
func (g *generation) checkWritable(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	client := newKafkaClient(g.KafkaAddrs())
	defer client.Close()
	must.Do(client.ProduceSync(ctx, &kgo.Record{Topic: keptTopic, Value: kafka.Ballast(largeBytes)}).FirstErr())
	must.Retry(ctx, "a segment of the new cluster", func() { must.Do(cluster.RunWorker(ctx, g.client, "archiver")) })
}
