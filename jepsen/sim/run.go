package sim

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/must"
)

// Result is what became of a scenario.
type Result struct {
	// Failures are what must not be, and was; none is a run that holds.
	Failures []string
	// Diary is what happened, a line each.
	Diary []string
	// Trace is a hash of the diary, the history, and how each node ended: runs with the
	// same went the same way.
	Trace string

	Simulated  time.Duration  // time in the cluster
	Nodes      int            // of the cluster
	Operations map[string]int // attempts of clients, refused ones included, by name
	Faults     map[Kind]int   // carried out
	Skipped    map[Kind]int   // not carried out, since it was not the time for them
	Expired    int            // batches that went by time
	Pruned     int            // batches that went since remote storage has them
	Blocked    int            // prunes and switches that waited until remote storage was cleaned
}

// owners are the clients with topics of their own.
const owners = 4

// pause is what they rest between operations, on average, and brokers.
const pause = 300 * time.Millisecond

const (
	keepFor = 30 * time.Second // retention.ms of the topic whose records go by time alone
	// wrongBy is how much too early a batch may go, since nodes take clocks for right that
	// differ by up to clock.max.skew.ms: the leader's from a majority's, and theirs from time.
	wrongBy = 20 * time.Second
)

// operationsFor is how many operations the clients of one history are meant to make.
const operationsFor = 1500

// bounds of waits for what comes without anybody's help once all faults are over.
const (
	beginWithin  = 2 * time.Minute
	mendWithin   = 5 * time.Minute
	quietWithin  = 5 * time.Minute
	settleWithin = 2 * time.Minute
	// restFor is longer than what workers have under way, and than the session of a broker.
	restFor = 20 * time.Second
)

// run is one run of a scenario.
type run struct {
	*cluster
	dir      string
	recorder *history.Recorder
	load     *workload.Workload
	pruned   int      // see Result
	cleaned  int      // the same
	ends     []string // of nodes, a line each
}

// Run runs a scenario in dir, which is empty or missing and best in memory, on
// simulated time, and judges it. The history of what clients saw is left in dir. verbose
// prints the nodes' logs. No bubble of synctest may be around t.
//
// What is drawn at random comes from the seed, where GODEBUG has randseednop=0 also
// raft's times.
func Run(t *testing.T, s *Scenario, dir string, verbose bool) *Result {
	defer seedGlobals(s.Seed)()
	var r *run
	var took time.Duration
	inBubble(t, func() {
		r = &run{cluster: newCluster(s, dir, verbose), dir: dir}
		r.execute()
		took = time.Since(r.began)
		if left := leftBehind(); left != "" {
			r.fail("goroutines are left when all nodes have stopped:\n%s", left)
		}
	})
	result := &Result{
		Failures: r.failures, Diary: r.diary, Trace: r.trace(), Simulated: took, Nodes: s.Nodes,
		Operations: map[string]int{}, Faults: r.faults, Skipped: r.skipped, Pruned: r.pruned, Blocked: r.cleaned,
	}
	if err := result.judge(filepath.Join(dir, checker.HistoryFile)); err != nil {
		result.Failures = append(result.Failures, err.Error())
	}
	return result
}

// trace hashes what was seen of the run.
func (r *run) trace() string {
	h := sha256.New()
	for _, line := range slices.Concat(r.diary, r.ends) {
		fmt.Fprintln(h, line)
	}
	data, _ := os.ReadFile(filepath.Join(r.dir, checker.HistoryFile)) // none where the cluster did not form
	h.Write(data)
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// judge checks the history, whose operations it counts.
func (r *Result) judge(path string) error {
	records, err := history.Read(path)
	if err != nil {
		return err
	}
	for _, record := range records {
		r.Operations[record.Op]++
	}
	config := checker.DefaultConfig()
	config.Excused, config.ClocksDiffer = []ops.Code{ops.StorageFull, ops.NodeCorrupt}, wrongBy
	v, err := checker.CheckHistory(records, config)
	if err != nil {
		return err
	}
	r.Expired = v.Expired
	for _, violation := range v.Violations {
		r.Failures = append(r.Failures, violation.String())
	}
	r.Failures = append(r.Failures, v.Unknown...)
	return nil
}

// execute runs the scenario in a bubble of simulated time.
func (r *run) execute() {
	c := r.cluster
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		c.fail("%v", err)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.start(ctx)
	if err := r.live(ctx); err != nil {
		c.fail("%v", err)
	}
	cancel()
	c.living.Wait()
	r.checkFiles()
}

// live is everything between the start of the nodes and their end.
func (r *run) live(ctx context.Context) (err error) {
	defer must.Catch(&err)
	within(ctx, beginWithin, "the cluster does not form", r.allReady)
	r.recorder = must.Get(history.Create(filepath.Join(r.dir, checker.HistoryFile)))
	defer func() { err = errors.Join(err, r.recorder.Close()) }()
	r.prepare(ctx)
	r.work(ctx)
	within(ctx, quietWithin, "the cluster does not come to rest", func() { r.quiet(ctx) })
	r.rest()
	must.Sleep(ctx, restFor)
	r.readAll(ctx)
	return nil
}

// within is await for what the run cannot go on without.
func within(ctx context.Context, limit time.Duration, otherwise string, step func()) {
	must.In(otherwise, func() { must.Do(await(ctx, limit, step)) })
}

// prepare makes the clients and what they work on.
func (r *run) prepare(ctx context.Context) {
	config := workload.Config{
		Readers: workload.ReadersPerNode * len(r.nodes), Seed: r.scenario.Seed, Operations: operationsFor, Duration: Length,
		Owners: owners, Keep: keepFor, Objects: r.objects, Brokers: true, Pause: pause,
	}
	for _, n := range r.nodes {
		config.Nodes = append(config.Nodes, workload.Endpoint{ID: n.peer.ID, Call: n.call})
	}
	r.load = must.Get(workload.New(config, r.recorder))
	within(ctx, beginWithin, "no topic can be made", func() { must.Do(r.load.Create(ctx)) })
	within(ctx, beginWithin, "the cluster does not go up to its feature level", func() { r.atLeader(ctx, upgrade) })
	must.Do(await(ctx, settleWithin, func() { r.settled(ctx) }))
}

// upgrade raises the feature level to what all nodes know.
func upgrade(ctx context.Context, leader *process) {
	_, _, err := leader.node.Upgrade(ctx, 0)
	must.Do(err)
}

// work lets the clients work through all faults, and until all is well again.
func (r *run) work(ctx context.Context) {
	working, giveUp := context.WithCancel(ctx)
	defer giveUp()
	r.load.Start(working)
	r.disturb(ctx)
	err := await(ctx, mendWithin, r.allReady)
	if err != nil {
		giveUp() // nobody may answer any more
		err = fmt.Errorf("the cluster is not whole again %s after the last fault: %w", mendWithin, err)
	}
	r.load.Stop()
	r.pruned, r.cleaned = r.load.Tiered()
	must.Do(err)
}

// quiet fails unless nothing is left to do: every deleted log is purged, every object
// that nothing refers to is deleted, and all nodes hold the same.
func (r *run) quiet(ctx context.Context) {
	m, due := r.nodes[0].leftovers(ctx)
	must.Hold(m.Totals.DeletedLogs == 0 && due == 0, "%d deleted logs are not purged, %d files not forgotten", m.Totals.DeletedLogs, due)
	r.settled(ctx)
}

// readAll reads what every node holds, and compares it.
func (r *run) readAll(ctx context.Context) {
	var index uint64
	// An entry of the nodes' own may just have come.
	within(ctx, settleWithin, "the nodes do not stay where they are", func() { index = r.settled(ctx) })
	must.Do(r.load.ReadAll(ctx, index))
	first := r.nodes[0].head(ctx)
	for _, n := range r.nodes[1:] {
		if m := n.head(ctx); m.AppliedIndex == first.AppliedIndex && m.Digest != first.Digest {
			r.fail("nodes %s and %s hold different states at entry %d", r.nodes[0].peer.ID, n.peer.ID, m.AppliedIndex)
		}
	}
	r.checkObjects(ctx)
}

// checkObjects looks for files whose object was deleted under them.
func (r *run) checkObjects(ctx context.Context) {
	answer := must.Get(r.nodes[0].up().plane.ListFiles(ctx, &ops.ListFilesRequest{State: "uploaded"}))
	gone := r.objects.gone(answer.Files)
	must.Hold(len(gone) == 0, "objects of files in use were deleted: %v", gone)
}

// checkFiles checks the state file of every node, which has stopped.
func (r *run) checkFiles() {
	for _, n := range r.nodes {
		report, err := store.Check(filepath.Join(n.disk.dir, "state.db"))
		if err != nil || len(report.Problems) > 0 {
			r.fail("the files of node %s: %v %v", n.peer.ID, report.Problems, err)
		}
		r.ends = append(r.ends, fmt.Sprintf("%s at entry %d, digest %s", n.peer.ID, report.AppliedIndex, report.Digest))
	}
}
