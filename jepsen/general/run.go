// Package general is the workload of all clients at once: those of the control plane (package workload) and those of the
// Kafka port (package kafka). The whole run is one history for package checker.
package general

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Workload is this package's row of the runner's table.
var Workload = runner.Workload{
	Name: "general", Run: run, Shared: []string{"kill", "pause"}, Count: 200, Callers: true, Bucket: true,
	Flags: []string{"nodes", "ops", "objects", "brokers", "kafka", "damage", "careless"},
}

// owners are the clients with topics of their own. Another one's records go by time alone.
const owners, keepFor = 2, 15 * time.Second

// pause is what clients rest that have topics of their own, or are brokers.
const pause = 100 * time.Millisecond

// operationsPerSecond are recorded when --ops is not given.
const operationsPerSecond = 50

// pace is that of the workers. An object stays longer than a writer goes on trying to commit it: its key is fenced then.
var pace = []string{
	"--retention.enforcement.interval.ms", "1000",
	"--topic.purger.interval.ms", "1000", "--topic.purger.max.batches.per.cycle", "100",
	"--file.cleaner.interval.ms", "1000", "--file.cleaner.retention.period.ms", "10000",
}

// running is a cluster, and a recorder of what is done to it.
type running struct {
	*runner.Testbed
	recorder *history.Recorder
	clients  *kafka.Load // nil without any
	prefix   string      // of the keys of brokers' objects
}

func run(ctx context.Context, t *runner.Testbed) {
	r := &running{Testbed: t}
	t.Judge(ctx, func() { r.record(ctx) })
}

// record runs cluster, clients and faults, from the first start of the nodes until they have stopped.
func (r *running) record(ctx context.Context) {
	switch {
	case r.Options.Kafka:
		r.openBucket(ctx)
		// The leader's settings count, and nodes that join later lead too.
		r.CreateBrokers(cluster.Judged, pace, briefly, kafka.BothWays)
		r.placeBrokers()
	case r.Options.Objects:
		r.OpenDirectory(checker.ObjectsDir)
		r.Use(r.NewCluster(".", cluster.Judged, pace))
	default:
		r.Use(r.NewCluster(".", cluster.Judged))
	}
	must.Do(r.Cluster.Start(ctx))
	r.recorder = r.NewRecorder()
	load := must.Get(workload.New(r.workload(), r.recorder))
	defer load.Close()
	r.work(ctx, load)
	r.closePorts(ctx)
	r.listAll(ctx, load)
	archived := must.Try(func() { r.checkArchive(ctx) }) // the other checks need the nodes stopped
	must.Do(errors.Join(archived, r.Cluster.StopAlike(ctx)))
}

// duration is about how long the faults take.
func (r *running) duration() time.Duration {
	return cmp.Or(r.Options.Length, nemesis.Periods(max(1, r.Count()), r.Faults()))
}

// recorded is how many operations are recorded at least.
func (r *running) recorded() int {
	return cmp.Or(r.Options.Operations, max(1, int(r.duration().Seconds()*operationsPerSecond)))
}

// workload describes the clients of the control plane.
func (r *running) workload() workload.Config {
	config := workload.Config{
		Readers: workload.ReadersPerNode * len(r.Nodes), Seed: r.Options.Seed, Operations: r.recorded(), Duration: r.duration(),
		Brokers: r.Options.Brokers, Pause: pause,
	}
	if slices.Contains(r.Faults(), nemesis.KindSlow) {
		config.Command = r.Binary()
	}
	if r.Options.Objects {
		config.Owners, config.Keep, config.Objects = owners, keepFor, r.Objects
	}
	config.Nodes = workload.Endpoints(r.Cluster)
	return config
}

// work lets clients work through all faults, until enough is recorded, and then
// reads everything from every node.
func (r *running) work(ctx context.Context, load *workload.Workload) {
	must.Do(load.Create(ctx))
	must.Get(r.Cluster.Settle(ctx))
	plane := must.Get(r.Cluster.Client())
	defer plane.Close()
	working, giveUp := context.WithCancel(ctx)
	defer giveUp()
	load.Start(working)
	if r.Options.Kafka {
		defer r.recordFigures(startMeter(ctx, r.Cluster.Nodes))
	}
	err := must.Try(func() {
		if r.Options.Kafka {
			r.startKafka(working, plane)
		}
		r.disturb(ctx)
	})
	if err != nil {
		giveUp() // nobody may answer any more
	}
	load.Stop()
	if r.clients != nil { // they wait until they have had what they were promised
		err = errors.Join(err, r.clients.Stop(working))
	}
	must.Do(err)
	r.readAll(ctx, load)
}

// readAll reads everything from every node and broker, once retention has nothing left to do.
func (r *running) readAll(ctx context.Context, load *workload.Workload) {
	if r.Options.Objects || r.Options.Kafka {
		must.Do(load.AwaitQuiet(ctx))
	}
	err := load.ReadAll(ctx, must.Get(r.Cluster.Settle(ctx)))
	if r.Options.Kafka { // the judge gets all that can be read
		err = errors.Join(err, r.clients.ReadAll(ctx))
	}
	must.Do(err)
}

// listAll records what each node refers to, which the judge compares with the store. Brokers must have stopped: they
// merge without any client, and each merge adds an object and gives up others.
func (r *running) listAll(ctx context.Context, load *workload.Workload) {
	if r.Options.Kafka {
		must.Do(load.AwaitQuiet(ctx))
		r.sweep(ctx)
	}
	index := must.Get(r.Cluster.Settle(ctx))
	var err error
	if r.Options.Objects {
		err = load.ListAll(ctx, index)
	}
	if r.Options.Kafka {
		for _, n := range r.Cluster.Nodes {
			err = errors.Join(err, must.Try(func() { r.listObjects(ctx, n, index) }))
		}
	}
	must.Do(err)
}

// disturb returns when all faults are done and enough operations recorded.
func (r *running) disturb(ctx context.Context) {
	r.InjectAll(ctx, r)
	for r.recorder.Count() < r.recorded() {
		must.Sleep(ctx, 10*time.Millisecond)
	}
}

// Meet implements runner.Target. The clients never rest, so any moment will do.
func (r *running) Meet(ctx context.Context, fault string) { r.Inject(ctx, fault) }
