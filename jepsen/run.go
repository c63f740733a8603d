package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/page"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/must"
)

// nemesisStream sets its random choices apart from those of clients.
const nemesisStream = 1 << 32

// owners are the clients with topics of their own. Another one's records go by time alone.
const owners, keepFor = 2, 15 * time.Second

// pause is what clients rest that have topics of their own, or are brokers.
const pause = 100 * time.Millisecond

// run records a run in its directory, and judges it.
func run(ctx context.Context, o options, out io.Writer) (*checker.Report, error) {
	r := &running{options: o, out: out}
	if err := must.Try(func() { r.provide(ctx) }); err != nil {
		return nil, err
	}
	return page.Judge(ctx, o.dir, o.seed, r.record(ctx), out)
}

// running is a cluster, and a recorder of what is done to it.
type running struct {
	options
	out      io.Writer
	cluster  *localcluster.Cluster
	recorder *history.Recorder
	nemesis  nemesis.Nemesis
	store    objectstore.Store // nil without objects
	bucket   *s3sim.Server     // that serves it; nil: it is a directory
	clients  *kafka.Load       // nil without any
	prefix   string            // of the keys of brokers' objects
	done     int               // faults

	storeFlags []string // name the store to cpnode
}

// record runs cluster, clients and faults, from the first start of the nodes until
// they have stopped. No process is left.
func (r *running) record(ctx context.Context) (err error) {
	defer must.Catch(&err)
	var ids []string
	for i := range r.nodes {
		ids = append(ids, string(rune('a'+i)))
	}
	r.cluster = must.Get(localcluster.New(r.binaryPath(), r.dir, ids...))
	r.cluster.Flags = cluster.Judged
	defer func() { err = errors.Join(err, r.closeBucket(ctx)) }()
	end := r.equip(ctx)
	defer func() {
		r.cluster.Close()
		err = errors.Join(err, end())
	}()
	fmt.Fprintf(r.out, "seed %d; %s of %v, %d operations, %d nodes under %s\n", r.seed, r.extent(), nemesis.Names(r.kinds), r.recorded(), r.nodes, r.dir)
	must.Do(r.cluster.Start(ctx))
	r.recorder = must.Get(history.Create(filepath.Join(r.dir, checker.HistoryFile)))
	defer func() { err = errors.Join(err, r.recorder.Close()) }()
	load := must.Get(workload.New(r.workload(), r.recorder))
	defer load.Close()
	r.work(ctx, load)
	r.closePorts(ctx)
	r.listAll(ctx, load)
	archived := must.Try(func() { r.checkArchive(ctx) }) // the other checks need the nodes stopped
	return errors.Join(archived, r.cluster.StopAlike(ctx))
}

// extent is how much will be done, in words.
func (r *running) extent() string {
	if r.length > 0 {
		return r.length.String()
	}
	return fmt.Sprintf("%d faults", r.count)
}

// workload describes the clients of the control plane.
func (r *running) workload() workload.Config {
	config := workload.Config{Readers: workload.ReadersPerNode * r.nodes, Seed: r.seed, Operations: r.recorded(), Duration: r.duration(), Brokers: r.brokers, Pause: pause}
	if r.has(nemesis.KindSlow) {
		config.Command = r.binaryPath()
	}
	if r.objects {
		config.Owners, config.Keep, config.Objects = owners, keepFor, r.store
	}
	config.Nodes = workload.Endpoints(r.cluster)
	return config
}

// work lets clients work through all faults, until enough is recorded, and then
// reads everything from every node.
func (r *running) work(ctx context.Context, load *workload.Workload) {
	must.Do(load.Create(ctx))
	must.Get(r.cluster.Settle(ctx))
	plane := must.Get(r.cluster.Client())
	defer plane.Close()
	working, giveUp := context.WithCancel(ctx)
	defer giveUp()
	load.Start(working)
	if r.kafka {
		defer r.recordFigures(startMeter(ctx, r.cluster.Nodes))
	}
	err := must.Try(func() {
		if r.kafka {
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
	if r.objects || r.kafka {
		must.Do(load.AwaitQuiet(ctx))
	}
	err := load.ReadAll(ctx, must.Get(r.cluster.Settle(ctx)))
	if r.kafka { // the judge gets all that can be read
		err = errors.Join(err, r.clients.ReadAll(ctx))
	}
	must.Do(err)
}

// listAll records what each node refers to, which the judge compares with the store. Brokers must have stopped: they
// merge without any client, and each merge adds an object and gives up others.
func (r *running) listAll(ctx context.Context, load *workload.Workload) {
	if r.kafka {
		must.Do(load.AwaitQuiet(ctx))
		r.sweep(ctx)
	}
	index := must.Get(r.cluster.Settle(ctx))
	var err error
	if r.objects {
		err = load.ListAll(ctx, index)
	}
	if r.kafka {
		for _, n := range r.cluster.Nodes {
			err = errors.Join(err, must.Try(func() { r.listObjects(ctx, n, index) }))
		}
	}
	must.Do(err)
}

// disturb returns when all faults are done and enough operations recorded.
func (r *running) disturb(ctx context.Context) {
	n := &r.nemesis
	n.Cluster, n.Random, n.Now = r.cluster, rand.New(rand.NewPCG(r.seed, nemesisStream)), r.recorder.Now
	faults := filepath.Join(r.dir, checker.FaultsFile)
	must.Do(os.WriteFile(faults, nil, 0o600))
	must.Do(n.Run(ctx, r.more, func(f nemesis.Fault) error {
		r.report(f)
		return nemesis.Append(faults, f)
	}))
	for r.recorder.Count() < r.recorded() {
		must.Sleep(ctx, 10*time.Millisecond)
	}
}

// more says whether another fault is to come after so many.
func (r *running) more(done int) bool {
	if r.length > 0 {
		return time.Duration(r.recorder.Now()) < r.length
	}
	return done < r.count
}

// reportEvery is after how many faults a line says how far the run is.
const reportEvery = 10

func (r *running) report(f nemesis.Fault) {
	if r.done++; r.done%reportEvery == 0 || r.done == r.count {
		fmt.Fprintf(r.out, "%7.1fs  %d faults, %d operations\n", time.Duration(f.Ready).Seconds(), r.done, r.recorder.Count())
	}
}
