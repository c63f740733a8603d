package recovery

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/spoil"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	scrubPeriod = 10 * time.Second
	// scrubSlack allows for a machine that is shared with other work. The simulator holds the period exactly.
	scrubSlack = 10 * time.Second
	repairs    = "repaired objects and files"
)

// damageAndRepair spoils objects and files of the table in the source and in the copy, while the clients work.
func (m *mirrored) damageAndRepair(ctx context.Context) {
	g := m.current
	stores := m.stores()
	must.Retry(ctx, "a scrub that is on time", func() {
		status := g.status(ctx).Scrub
		must.Hold(status.Damaged == 0 && status.LagMs < scrubPeriod.Milliseconds()/2, "%+v", status)
	})
	var victims []spoil.Victim
	must.Retry(ctx, "what the cluster needs", func() { victims = stores.Choose(ctx, m.Random) })
	// A mirror that runs would mend its copy before the commands could, and call an object lost that it has yet to copy again.
	m.mirror.Kill()
	for _, v := range victims {
		m.Say("  %s", v)
		stores.Spoil(ctx, m.Random, v)
	}
	must.RetryWithin(ctx, scrubPeriod+scrubSlack, spoil.NotFound, func() {
		must.Sleep(ctx, mirrorInterval)
		unfound := stores.Unfound(ctx, victims, g.id)
		must.Hold(len(unfound) == 0, "%v", unfound)
	})

	var repaired struct {
		Clean    bool
		Repaired int
		Findings []any
	}
	source := slices.Concat(m.StoreFlags, []string{"--endpoints", strings.Join(g.URLs(), ",")})
	repair := []string{"archive", "repair", "--from-config", m.Path(targetFile), "--read-data=false"}
	must.Do(cluster.RunJSON(ctx, &repaired, m.Binary(), slices.Concat(repair, source)...))
	must.Hold(repaired.Clean, "%s: %v", spoil.NotRepaired, repaired.Findings)
	m.counts[repairs] += repaired.Repaired
	var copied archive.MirrorReport
	once := []string{"archive", "mirror", "--once", "--read-data", "--window", copyWindow.String(), "--target-config", m.Path(targetFile)}
	must.Do(cluster.RunJSON(ctx, &copied, m.Binary(), slices.Concat(once, m.StoreFlags)...))
	must.Hold(copied.Lost == 0, "%s: the mirror reports %d lost objects", spoil.NotRepaired, copied.Lost)
	var left []spoil.Victim
	must.Retry(ctx, "what the cluster needs", func() {
		left = slices.Concat(stores.Unmended(ctx, victims, false), stores.Unmended(ctx, victims, true))
	})
	must.Hold(len(left) == 0, "%s: %v", spoil.NotRepaired, left)

	// Earlier states, in either window, may need a victim that the newest no longer did.
	m.mirror.start()
	index := g.appliedIndex(ctx)
	m.awaitSourceFloor(ctx, index)
	m.awaitCopyFloor(ctx, index)
	m.drill(ctx)
}
