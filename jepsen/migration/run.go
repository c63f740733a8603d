// Package migration is the workload that moves topics from Apache Kafka, and back.
//
// Each fault meets the whole migration of a new topic, under producers on both sides, transactions at the source and a
// consumer group that moves. At its end the log that remains is held against all that the clients were told.
package migration

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/runtimes"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "migration", Run: run, Bucket: true,
	Faults: []runner.Fault{
		scenario("calm", (*migration).calm),
		scenario("leader-steps", func(m *migration, ctx context.Context) { m.atEveryStep(ctx, m.killRaftLeader) }),
		scenario("source-steps", func(m *migration, ctx context.Context) { m.atEveryStep(ctx, m.killSourceLeader) }),
		scenario("lost-responses", (*migration).loseResponses),
		scenario("late-writes", func(m *migration, ctx context.Context) { m.writeLate(ctx, false) }),
		scenario("stalled-writes", func(m *migration, ctx context.Context) { m.writeLate(ctx, true) }),
		scenario("aborted-switch", (*migration).abortSwitch),
		scenario("restores", (*migration).restoreEachState),
		scenario("rolled-back-group", (*migration).rollBack),
		scenario("source-gaps", (*migration).copyGaps),
		scenario("source-truncation", (*migration).truncateSource),
	},
	Shared: []string{"kill", "pause", "cut"},
	Quick:  []string{"lost-responses"},
	Flags:  []string{"franz-go", "source-brokers"},
}

// pace has copied rows merged and archived within seconds.
var pace = []string{
	"--archive.interval.ms", "500", "--merge.interval.ms", "1000", "--merge.min.age.ms", "2000", "--broker.session.timeout.ms", "3000",
	"--group.initial.rebalance.delay.ms", "0",
}

// running is what all migrations share.
type running struct {
	*runner.Testbed
	source   *source
	runtimes runtimes.Installed
	flags    []string
	topics   int
	counts   report.Counts
}

func run(ctx context.Context, t *runner.Testbed) {
	r := &running{Testbed: t, counts: report.Counts{}}
	if !t.Options.FranzGo {
		r.runtimes = runtimes.Provide(ctx, "migration", t.Path("classes"), t.Out)
	}
	r.source = startSource(ctx, t)
	r.flags = slices.Concat(cluster.Judged, pace, []string{"--migration.source.file", r.source.clientFile()})
	t.OpenBucket(ctx, s3sim.Latency{Put: 20 * time.Millisecond, Get: 5 * time.Millisecond})
	t.CreateBrokers(r.flags)
	must.Do(t.Cluster.Start(ctx))
	t.InjectAll(ctx, r)
	t.Say("all migrations: %s", r.counts)
	t.CompareNodes(ctx)
	r.checkSecret(ctx)
}

func scenario(name string, steps func(*migration, context.Context)) runner.Fault {
	return runner.Own(name, func(r *running, ctx context.Context) { r.migrate(ctx, steps) })
}

// Meet injects a shared fault once while writes are forwarded, and once during the switch.
func (r *running) Meet(ctx context.Context, fault string) {
	r.migrate(ctx, func(m *migration, ctx context.Context) {
		m.begin(ctx)
		r.Inject(ctx, fault)
		m.awaitWrites(ctx)
		m.requestSwitch(ctx, longTimeout)
		r.Inject(ctx, fault)
		m.completeSwitch(ctx)
		m.finish(ctx)
	})
}

// checkSecret looks for the source's password in the state, the raft log and the output of the stopped nodes.
func (r *running) checkSecret(ctx context.Context) {
	texts := map[string][]byte{}
	dir := r.Cluster.Nodes[0].Dir
	texts["the state"] = must.Get(exec.CommandContext(ctx, r.Binary(), "dump", dir, "--with-secrets").Output())
	texts["the raft log"] = must.Get(exec.CommandContext(ctx, r.Binary(), "dump", dir, "--with-secrets", "--log").Output())
	for _, path := range must.Get(filepath.Glob(filepath.Join(filepath.Dir(dir), "*.log"))) {
		texts[path] = must.Get(os.ReadFile(path))
	}
	for name, text := range texts {
		must.Hold(!bytes.Contains(text, []byte(r.source.password)), "%s: %s", SecretShown, name)
	}
}
