// Package recovery is the workload that shows that the bucket alone restores a cluster.
//
// Three nodes serve Kafka clients while merging, compaction, retention, reclaiming and erasure run. Each fault ends with the
// loss of all disks and `cpnode restore --from-bucket`. The restored cluster is checked against what was acknowledged,
// and meets the next fault. One consumer runs through all of it.
//
// The workload [Mirror] has the same producers, and shows that a mirror's copy of the bucket restores a cluster too.
package recovery

import (
	"context"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/server/localcluster"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "recovery", Run: run, Bucket: true, Flags: []string{"store"},
	Faults: []runner.Fault{
		fault("loss", (*scenario).loseDisks),
		fault("late-commit", (*scenario).delayCommits),
		fault("minority", (*scenario).strandLeader),
		fault("clock-jump", (*scenario).jumpClocks),
		fault("puts", (*scenario).disturbPuts).OnS3(),
		fault("floor", (*scenario).killAtFloor).OnS3(),
		fault("outage", (*scenario).outage).OnS3(),
		fault("alive", (*scenario).restoreBesideOwner),
		fault("overtaken", (*scenario).restoreDuringFloor).OnS3(),
		fault("paused", (*scenario).restoreDuringPause),
		fault("race", (*scenario).raceRestores),
		fault("stale", (*scenario).recoverStaleDisk),
	},
	Quick: []string{"overtaken", "race"},
}

// fault is one of this workload's own. Each ends with a restored cluster that has been checked.
func fault(name string, inject func(*scenario, context.Context)) runner.Fault {
	return runner.Own(name, func(s *scenario, ctx context.Context) {
		s.awaitDeletion(ctx)
		s.awaitReclaiming(ctx)
		inject(s, ctx)
	})
}

// Meet implements runner.Target. The disks are lost once the archive has caught up.
func (s *scenario) Meet(ctx context.Context, name string) {
	s.awaitDeletion(ctx)
	s.awaitReclaiming(ctx)
	s.inject(ctx, name)
	s.healAndLoseDisks(ctx)
}

// inject has the current generation meet a shared fault.
func (s *scenario) inject(ctx context.Context, name string) {
	g := s.current
	g.disturbed = name == nemesis.KindClock || name == nemesis.KindBoot
	// A restored node has started without peers. It needs them if the fault wipes it.
	g.Nodes[0].Flags = []string{"--peers", localcluster.Peers(g.Nodes...)}
	s.Use(g.Cluster)
	s.Inject(ctx, name)
}
