package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

// StoreCheck is `cpnode store check --load`: three local nodes write, read, compact and restore through an object store.
type StoreCheck struct {
	// Objects is the store under a prefix that nothing else uses. The check deletes everything in it.
	Objects objectstore.Store
	// Flags give a node or a restore that same store.
	Flags []string
	// BytesPerSecond is what all producers write together, for Duration.
	BytesPerSecond float64
	Duration       time.Duration
	// Progress receives a line for each step.
	Progress io.Writer
	// Program is the command's name in those lines.
	Program string
}

// StoreReport is what a check has measured. A step that was not completed leaves its fields empty.
type StoreReport struct {
	// Requests begin with PUT.
	Requests []RequestLatency `json:"requests"`
	// Records were acknowledged, at a rate of BytesPerSecond.
	Records        int      `json:"records"`
	BytesPerSecond int64    `json:"bytes_per_second"`
	Produce        *Latency `json:"produce,omitempty"`
	// ReplayBytesPerSecond is how fast the restored cluster, whose caches are empty, served all records.
	ReplayBytesPerSecond int64 `json:"replay_bytes_per_second"`
	Bill                 *Bill `json:"bill,omitempty"`
}

// KeptUp reports whether the records went through without a queue, so that their latency is that of the store. A record
// normally waits for the next upload, and for its PUT. Produce must have been measured.
func (r *StoreReport) KeptUp(bytesPerSecond float64) bool {
	const leastShare, mostWaits = 0.9, 4
	waitMs := float64(commitInterval.Milliseconds()) + r.Requests[0].P99Ms
	return float64(r.BytesPerSecond) >= leastShare*bytesPerSecond && r.Produce.P99Ms <= mostWaits*waitMs
}

// checkZones has the zone of each node.
var checkZones = []string{"zone-a", "zone-b", "zone-c"}

// checkFlags send every record through the object store, and let merging and compaction begin within the check.
var checkFlags = []string{
	"--produce.inline.max.bytes", "0", "--merge.min.age.ms", "5000", "--compaction.interval.ms", "200", "--clock.settle.ms", "0",
}

// checkRun is a running StoreCheck.
type checkRun struct {
	*runner
	check  *StoreCheck
	report StoreReport
	stream *checkTopic
	table  *checkTopic
}

// Run fails at the first step that does. It has stopped its nodes when it returns, and leaves their objects to [StoreCheck.CleanUp].
func (c *StoreCheck) Run(ctx context.Context) (StoreReport, error) {
	dir, err := os.MkdirTemp("", "cpnode-store-check-")
	if err != nil {
		return StoreReport{}, err
	}
	defer os.RemoveAll(dir)
	r := &checkRun{check: c, runner: &runner{Out: c.Progress, Program: c.Program, began: time.Now(), storeFlags: c.Flags}}
	if r.report.Requests, err = measureRequests(ctx, c.Objects); err != nil {
		return r.report, err
	}
	r.logf("measured single requests; starting three nodes in %s", dir)
	if err := r.prepareNodes(dir); err != nil {
		return r.report, err
	}
	defer r.cluster.Close()
	if err = r.runSteps(ctx); err != nil && ctx.Err() == nil {
		err = r.explain(ctx, err)
	}
	return r.report, err
}

func (r *checkRun) prepareNodes(dir string) (err error) {
	if r.cluster, err = newCluster(dir); err != nil {
		return err
	}
	// The variables may be those of a production node. Its peers or its prefix must never reach these nodes.
	r.cluster.Environ = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return strings.Contains(name, "CPNODE_") || name == "NOTIFY_SOCKET"
	})
	r.cluster.Flags = slices.Concat(r.cluster.Flags, r.storeFlags, checkFlags)
	for i, n := range r.cluster.nodes {
		n.Flags = append(n.Flags, "--broker.rack", checkZones[i])
	}
	err = r.cluster.OpenKafkaPorts()
	r.brokers = r.cluster.KafkaAddrs()
	return err
}

func (r *checkRun) runSteps(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		fail(r.watchStore(ctx))
	}()
	defer func() {
		fail(nil)
		<-watched
	}()
	for _, step := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"starting the nodes", r.cluster.Start}, {"producing and consuming", r.writeAndRead},
		{"compacting", r.compact}, {"restoring", r.restoreAndReplay},
	} {
		if err := step.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", step.name, cmp.Or(context.Cause(ctx), err))
		}
	}
	return nil
}

// watchStore ends the check as soon as a node gives the store up. Clients would retry until their time-outs.
func (r *checkRun) watchStore(ctx context.Context) error {
	for sleep.For(ctx, time.Second) == nil {
		for _, n := range r.cluster.nodes {
			metrics, _ := n.Metrics(ctx) // the node is down before its start and during the restore
			if metrics["cpnode_object_store_failing"] > 0 {
				return fmt.Errorf("node %s cannot use the object store", n.ID)
			}
		}
	}
	return nil
}

// explain adds what the store says to the error of a step, or else the last warning of a node.
func (r *checkRun) explain(ctx context.Context, err error) error {
	if problem := storeprobe.Problem(storeprobe.Probe(ctx, r.check.Objects)); problem != "" {
		return fmt.Errorf("%w; %s", err, problem)
	}
	for _, n := range r.cluster.nodes {
		log, _ := os.ReadFile(n.Log) // a node that has not started has none
		for _, line := range slices.Backward(strings.Split(string(log), "\n")) {
			if strings.Contains(line, "level=WARN") && strings.Contains(line, "object") {
				return fmt.Errorf("%w; node %s logged: %s", err, n.ID, line)
			}
		}
	}
	return err
}

// writeAndRead runs the workload of the advertised bill: a producer and a consumer in each zone, and 100 partitions.
func (r *checkRun) writeAndRead(ctx context.Context) error {
	r.stream = &checkTopic{name: "stream", partitions: 100, brokers: r.brokers}
	if err := r.stream.create(ctx, nil); err != nil {
		return err
	}
	consumers, err := r.stream.startReading(ctx)
	if err != nil {
		return err
	}
	defer consumers.stop()
	r.logf("producing %.3g MB/s for %s, while consumers read concurrently", r.check.BytesPerSecond/1e6, r.check.Duration)
	began := time.Now()
	latencies, err := r.stream.produceFor(ctx, r.check.Duration, r.check.BytesPerSecond)
	if err != nil {
		return err
	}
	took := time.Since(began)
	counts, err := r.countRequests(ctx)
	if err != nil {
		return err
	}
	r.report.Records, r.report.Produce = len(latencies), new(latencyOf(latencies))
	r.report.BytesPerSecond = r.stream.rate(took)
	r.report.Bill = billOf(r.report.BytesPerSecond, counts, took)
	if err := consumers.verify(ctx, r.stream.acked); err != nil {
		return err
	}
	r.logf("all %d acknowledged records were read and verified", r.report.Records)
	return nil
}

// compact writes several versions of each key, and waits until only the last ones are left.
func (r *checkRun) compact(ctx context.Context) error {
	const keys, versions = 1000, 5
	r.table = &checkTopic{name: "table", partitions: 3, keys: keys, brokers: r.brokers}
	err := r.table.create(ctx, map[string]*string{"cleanup.policy": new("compact"), "max.compaction.lag.ms": new("1000")})
	if err != nil {
		return err
	}
	if err := r.table.produceAll(ctx, keys*versions); err != nil {
		return err
	}
	if err := r.table.awaitCompaction(ctx); err != nil {
		return err
	}
	r.logf("compaction has kept the last %d of %d records", keys, keys*versions)
	return nil
}

func (r *checkRun) restoreAndReplay(ctx context.Context) error {
	if err := r.awaitArchive(ctx); err != nil {
		return err
	}
	// A restore ends the cluster that owns the prefix. The claim shows that the nodes' flags lead to the check's own.
	owners, err := archive.Owners(ctx, r.check.Objects)
	if err != nil || len(owners) != 1 {
		return cmp.Or(err, errors.New("the nodes' claim is not listed under the prefix of the check"))
	}
	for _, n := range r.cluster.nodes {
		n.Kill()
		if err := n.Wipe(); err != nil {
			return err
		}
	}
	r.logf("killed all nodes and deleted their disks; restoring from the object store")
	if err := r.restore(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := r.stream.verify(ctx, r.stream.acked); err != nil {
		return err
	}
	r.report.ReplayBytesPerSecond = r.stream.rate(time.Since(began))
	if err := r.table.verify(ctx, r.table.lastVersions()); err != nil {
		return err
	}
	r.logf("every record is back at its offset")
	return nil
}
