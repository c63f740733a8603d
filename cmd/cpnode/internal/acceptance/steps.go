package acceptance

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server/localcluster"
)

// step is one procedure. Once the cluster exists, [run.verify] follows each step, within the same timeout.
type step struct {
	name      string
	summary   string
	timeout   time.Duration
	needsCopy bool
	run       func(context.Context) error
}

func (r *run) steps() []step {
	const short, long = 90 * time.Second, 2 * time.Minute
	all := []step{
		{"requests", "trying each kind of request", long, false, r.probeStores},
		{"load", "producing, consuming, compacting and restoring under load", 2 * long, false, r.runLoad},
		{"start", "starting three nodes, and writing to a topic", short, false, r.start},
		{"table", "making a second topic an Iceberg table", short, false, r.enableTable},
		{"kill-leader", "killing the leader while producers write", long, false, r.killLeader},
		{"restore", "deleting all data directories, and restoring from the bucket", long, false, r.restoreFromBucket},
		{"mirror", "copying the bucket to the second location", long, true, r.mirrorBucket},
		{"repair", "corrupting an object, which the leader must repair from the copy", long, true, r.repairObject},
		{"failover", "deleting the cluster and its objects, and restoring from the copy", long, true, r.failOver},
	}
	return slices.DeleteFunc(all, func(s step) bool { return s.name == "load" && r.LoadDuration == 0 })
}

// probeStores tries the second location too, so that a mistake in its settings shows before the long steps.
func (r *run) probeStores(ctx context.Context) error {
	r.activity = "checking the store"
	if err := r.probe(ctx, r.Store, &r.Report.Store); err != nil || r.Copy == nil {
		return err
	}
	r.activity = "checking the second location"
	return r.probe(ctx, r.Copy, r.Report.Copy)
}

func (r *run) probe(ctx context.Context, l *Location, report *StoreReport) error {
	if err := l.objects.Ready(ctx); err != nil {
		return unfitStore(objectstore.CauseOf(err), "the object store cannot be opened: "+objectstore.Explain(err))
	}
	l.isUsed = true
	result := r.Probe(ctx, l.objects)
	hazards := objectstore.HazardsOf(l.objects)
	report.Requests = result.Requests
	report.KeepsVersions = hazards.Versioning != ""
	report.ExpiresObjects = hazards.Expiration != ""
	if result.Warning != "" {
		r.warnAbout(l, l.URL()+": "+result.Warning, result.WarningCodes...)
	}
	if result.Problem == "" {
		return nil
	}
	cause := objectstore.CauseUnknown
	if i := slices.IndexFunc(result.Requests, func(request RequestReport) bool { return request.Cause != "" }); i >= 0 {
		cause = result.Requests[i].Cause
	}
	return unfitStore(cause, result.Problem)
}

func unfitStore(cause objectstore.Cause, problem string) error {
	return classifiedError{&objectstore.Error{Cause: cause, Err: errors.New(problem)}, reasonStoreUnfit}
}

// runLoad is `cpnode store check --load`. It has a cluster of its own, so that the later steps verify little data, and are quick.
func (r *run) runLoad(ctx context.Context) error {
	r.activity = "running the load"
	store, err := r.Store.newClusterStore(r.dir, "load")
	if err != nil {
		return err
	}
	check := demo.StoreCheck{
		Objects: store.objects, Flags: []string{"--config", store.configFile},
		BytesPerSecond: r.LoadBytesPerSecond, Duration: r.LoadDuration, Progress: io.Discard, Program: r.Program,
	}
	load, err := check.Run(ctx)
	r.Report.Load = &load
	if load.Produce != nil {
		r.activity = "verifying, compacting or restoring the load"
	}
	if load.Produce != nil && !load.KeptUp(r.LoadBytesPerSecond) {
		r.Warn(LoadQueued, "records waited in a queue during the load, so the produce latency includes more "+
			"than the store's latency: check this machine's CPU and its link to the store")
	}
	return err
}

func (r *run) start(ctx context.Context) (err error) {
	r.activity = "starting the nodes"
	if r.current, err = r.Store.newClusterStore(r.dir, "cluster"); err != nil {
		return err
	}
	if r.cluster, err = newCluster(r.dir); err != nil {
		return err
	}
	r.cluster.Flags = []string{"--config", r.current.configFile}
	if err := r.cluster.Start(ctx); err != nil {
		return err
	}
	r.activity = "creating the topics"
	r.records = newWorkload(r.cluster.KafkaAddrs())
	// Without this config, the few records of the test would travel in the Raft log, as the second topic's records do.
	if err := r.createTopic(ctx, bucketTopic, "--config", "diskless.latency=bucket"); err != nil {
		return err
	}
	return r.createTopic(ctx, tableTopic)
}

func (r *run) createTopic(ctx context.Context, name string, flags ...string) error {
	return r.cluster.administer(ctx, slices.Concat([]string{"topic", "create", name, "--partitions", partitionsFlag}, flags)...)
}

// enableTable shortens the table's lag, whose default is five minutes.
func (r *run) enableTable(ctx context.Context) error {
	r.activity = "enabling the table"
	r.records.hasTable = true
	return r.cluster.administer(ctx, "topic", "alter", tableTopic, "--config", "table.enable=true", "--config", "table.max.lag.ms=1000")
}

// killLeader sends SIGKILL with records in flight. The two other nodes must serve all records before the killed node returns.
func (r *run) killLeader(ctx context.Context) error {
	r.activity = "writing through the loss of the leader"
	var killed *localcluster.Node
	hasNewLeader := make(chan struct{})
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() error {
		pause, err := r.records.produceUntil(groupCtx, hasNewLeader)
		r.Report.WritePauseMs = pause.Milliseconds()
		return err
	})
	group.Go(func() (err error) {
		defer close(hasNewLeader)
		sleep.For(groupCtx, writeTime)
		if killed, err = r.cluster.Leader(groupCtx); err != nil {
			return err
		}
		killed.Kill()
		_, err = r.cluster.Leader(groupCtx)
		return err
	})
	if err := group.Wait(); err != nil {
		return err
	}
	r.activity = "reading the records from two nodes"
	if err := r.records.readBack(ctx, r.checkLostObjects); err != nil {
		return err
	}
	r.activity = "restarting the killed node"
	return r.cluster.Start(ctx)
}

// restoreFromBucket follows "A lost cluster" in docs/guide/recovering.md. It first waits for the archive, because a restore is
// allowed to lose what was not archived.
func (r *run) restoreFromBucket(ctx context.Context) error {
	if err := r.awaitArchive(ctx); err != nil {
		return err
	}
	if err := r.destroyCluster(); err != nil {
		return err
	}
	return r.restore(ctx)
}
