package recovery

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/purger"
	"github.com/cpnode/cpnode/test/framework/must"
)

const orphansDeleted = "cpnode_orphan_scanner_objects_deleted_total"

// delayCommits holds the commits of uploaded objects until the leader has deleted those objects as orphans. The commits that
// then arrive must be rejected.
func (s *scenario) delayCommits(ctx context.Context) {
	// held lets the uploads of the first second reach the age of an orphan.
	const held = erasureBound/4 + time.Second
	must.Hold(must.Get(cluster.HasFaults(s.Binary())), "the binary was built without the tag %s", cluster.FaultsTag)
	g := s.current
	g.disturbed = true
	for _, n := range g.Nodes {
		n.Kill()
		cluster.AllowDelays(n)
	}
	must.Do(g.Start(ctx))
	g.load.advance(ctx, 100)

	g.delay(cluster.Delays{ObjectCommit: time.Hour})
	must.Sleep(ctx, held)
	must.Retry(ctx, "a scan for orphans", func() { must.Do(cluster.RunWorker(ctx, g.client, "orphan-scanner")) })
	must.Await(ctx, "an orphan to be deleted", func() bool { return g.metric(ctx, orphansDeleted) > 0 })
	g.delay(cluster.Delays{})
	g.load.advance(ctx, 30)

	var found purger.OrphanTotals
	must.Retry(ctx, "a check of the objects", func() {
		found = must.Get(purger.FindOrphans(ctx, s.bucket.objects, g.client, purger.OrphanOptions{}))
	})
	must.Hold(found.Missing == 0, "%s: %d were committed after their deletion", objectGone, found.Missing)
	s.Say("  %d orphans were deleted, and none was committed afterwards", g.metric(ctx, orphansDeleted))
	s.healAndLoseDisks(ctx)
}

func (g *generation) delay(by cluster.Delays) {
	for _, n := range g.Nodes {
		must.Do(cluster.Delay(n, by))
	}
}
