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
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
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
	CPU        time.Duration  // of the run's process; set by whoever has started that
	Nodes      int            // of the cluster
	Operations map[string]int // attempts of clients, refused ones included, by name
	Situations map[string]int // 1 for each that has come about
	Faults     map[Kind]int   // carried out
	Skipped    map[Kind]int   // not carried out, since it was not the time for them
	Expired    int            // batches that went by time
	Pruned     int            // batches that went since remote storage has them
	Blocked    int            // prunes and switches that waited until remote storage was cleaned
}

// NewResult returns a result without counts.
func NewResult() *Result {
	return &Result{Operations: map[string]int{}, Situations: map[string]int{}, Faults: map[Kind]int{}, Skipped: map[Kind]int{}}
}

// The bounds of waits for what comes without anybody's help once all faults are over.
const (
	beginWithin  = 2 * time.Minute
	mendWithin   = 5 * time.Minute
	settleWithin = 2 * time.Minute
)

// load is the clients of a run. Its methods fail as those of package must do.
type load interface {
	// start returns when the clients are at work.
	start(context.Context)
	// finish ends them in a cluster that is whole again, and reads all that it holds.
	finish(context.Context)
	// abandon ends them after a failure of the run, also within start or finish.
	abandon()
	judge([]*history.Record) (*checker.Verdict, error)
}

// run is one run of a scenario.
type run struct {
	*cluster
	load         load
	recorder     *history.Recorder
	disturbances []disturbance
	ends         []string // of nodes, a line each
}

// Run runs a scenario in dir, which is empty or missing and best in memory, on
// simulated time, and judges it. The history of what clients saw is left in dir. verbose
// prints the nodes' logs. No bubble of synctest may be around t.
//
// What is drawn at random comes from the seed, where GODEBUG has randseednop=0 also
// raft's times.
func Run(t *testing.T, s *Scenario, dir string, verbose bool) *Result {
	defer seedGlobals(s.Seed)()
	r := &run{}
	switch {
	case s.Mix != nil:
		r.load = &mixedLoad{run: r}
	case s.Brokers:
		r.load = &kafkaLoad{run: r}
	default:
		r.load = &planeLoad{run: r}
	}
	inBubble(t, func() {
		r.cluster = newCluster(s, dir, verbose)
		r.execute()
		r.result.Simulated = time.Since(r.began)
		if left := leftBehind(); left != "" {
			r.fail("goroutines are left when all nodes have stopped:\n%s", left)
		}
	})
	r.result.Nodes = s.Nodes
	r.result.Trace = r.trace()
	if err := r.judge(); err != nil {
		r.result.Failures = append(r.result.Failures, err.Error())
	}
	return r.result
}

func (r *run) historyPath() string { return filepath.Join(r.dir, checker.HistoryFile) }

// trace hashes what was seen of the run.
func (r *run) trace() string {
	h := sha256.New()
	for _, line := range slices.Concat(r.result.Diary, r.ends) {
		fmt.Fprintln(h, line)
	}
	data, _ := os.ReadFile(r.historyPath()) // none where the cluster did not form
	h.Write(data)
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// judge checks the history, whose operations it counts.
func (r *run) judge() error {
	records, err := history.Read(r.historyPath())
	if err != nil {
		return err
	}
	for _, record := range records {
		r.result.Operations[record.Op]++
	}
	v, err := r.load.judge(records)
	if err != nil {
		return err
	}
	r.result.Expired = v.Expired
	for _, violation := range v.Violations {
		r.result.Failures = append(r.result.Failures, violation.String())
	}
	if len(r.result.Failures) == 0 { // a run that has failed has not read its logs
		r.result.Failures = v.Unknown
	}
	return nil
}

// execute runs the scenario in a bubble of simulated time.
func (r *run) execute() {
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		r.fail("%v", err)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.start(ctx)
	if err := r.live(ctx); err != nil {
		r.fail("%v", err)
	}
	cancel()
	r.living.Wait()
	r.checkFiles()
}

// live is everything between the start of the nodes and their end.
func (r *run) live(ctx context.Context) (err error) {
	defer must.Catch(&err)
	within(ctx, beginWithin, "the cluster does not form", r.allReady)
	r.recorder = must.Get(history.Create(r.historyPath()))
	defer func() { err = errors.Join(err, r.recorder.Close()) }()
	err = must.Try(func() {
		r.load.start(ctx)
		r.disturbances = r.disturb(ctx, r.recorder)
		within(ctx, mendWithin, fmt.Sprintf("the cluster is not whole again %s after the last fault", mendWithin), r.allReady)
		r.load.finish(ctx)
		r.compareStates(ctx)
	})
	if err != nil {
		r.load.abandon()
	}
	return err
}

// within is await for what the run cannot go on without.
func within(ctx context.Context, limit time.Duration, otherwise string, step func()) {
	must.In(otherwise, func() { must.Do(await(ctx, limit, step)) })
}

// upgrade raises the feature level to what all nodes know.
func (r *run) upgrade(ctx context.Context) {
	within(ctx, beginWithin, "the cluster does not go up to its feature level", func() {
		r.atLeader(ctx, func(ctx context.Context, leader *process) {
			_, _, err := leader.node.Upgrade(ctx, 0)
			must.Do(err)
		})
	})
}

// compareStates compares what the nodes hold at a moment when all have applied the same entries.
func (r *run) compareStates(ctx context.Context) {
	var heads []store.Meta
	within(ctx, settleWithin, "the nodes are never at the same entry", func() {
		heads = nil
		for _, n := range r.nodes {
			heads = append(heads, n.head(ctx))
			must.Hold(heads[0].AppliedIndex == heads[len(heads)-1].AppliedIndex, "node %s is at another one", n.name)
		}
	})
	for i, head := range heads {
		if head.Digest != heads[0].Digest {
			r.fail("nodes %s and %s hold different states at entry %d", r.nodes[0].name, r.nodes[i].name, head.AppliedIndex)
		}
	}
}

// checkObjects looks for files whose object was deleted under them.
func (r *run) checkObjects(ctx context.Context, wasDeleted func(key string) bool) {
	request := &ops.ListFilesRequest{State: "uploaded"}
	for more := true; more; more = request.After != "" {
		page := must.Get(r.nodes[0].up().plane.ListFiles(ctx, request))
		for _, f := range page.Files {
			must.Hold(!wasDeleted(f.ObjectKey), "the object of a file in use was deleted: %s", f.ObjectKey)
		}
		request.After = page.Next
	}
}

// checkFiles checks the state file of every node, which has stopped.
func (r *run) checkFiles() {
	for _, n := range r.nodes {
		report, err := store.Check(filepath.Join(n.disk.dir, "state.db"))
		if err != nil || len(report.Problems) > 0 {
			r.fail("the files of node %s: %v %v", n.name, report.Problems, err)
		}
		r.ends = append(r.ends, fmt.Sprintf("%s at entry %d, digest %s", n.name, report.AppliedIndex, report.Digest))
	}
}
