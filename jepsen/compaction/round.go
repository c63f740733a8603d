package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/test/must"
)

// passPatience allows for a lease to end, and for the time to reach a cluster clock that was ahead.
const passPatience = 90 * time.Second

// round has topics and a history of its own.
type round struct {
	*testbed
	name     string
	logs     []partition // those with load, and last the one for scripts
	meter    meter
	orphaned []string // by steps

	mu      sync.Mutex
	history verify.History
	counts  report.Counts
}

func (r *round) record(change func(*verify.History)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.history)
}

func (r *round) count(what string, n int) { r.record(func(*verify.History) { r.counts[what] += n }) }

// runRound checks the history even if a step fails, since a violation is the likely cause.
func (t *testbed) runRound(ctx context.Context, number int) report.Counts {
	r := &round{testbed: t, name: fmt.Sprint("r", number), meter: meter{}, counts: report.Counts{}}
	r.history = verify.History{Logs: map[string]verify.Rules{}, Transactions: map[string]verify.Transaction{}}
	r.createTopics(ctx)
	err := errors.Join(must.Try(func() { r.work(ctx) }), must.Try(func() { r.readFinal(ctx) }))
	if err == nil && len(verify.Check(&r.history)) == 0 {
		err = must.Try(func() {
			r.converge(ctx)
			r.checkObjects(ctx)
		})
	}
	must.Do(os.WriteFile(r.path("history.json"), must.Get(json.Marshal(&r.history)), 0o600))
	if found := verify.Check(&r.history); len(found) > 0 {
		err = errors.Join(err, fmt.Errorf("violations:\n  %s", strings.Join(found.Lines(), "\n  ")))
	}
	must.Do(err)
	r.counts.Add(r.meter.sample(ctx, r.cluster))
	r.counts[writes], r.counts[commits], r.counts[reads] = len(r.history.Writes), len(r.history.Transactions), len(r.history.Reads)
	must.Do(r.counts.Require(report.Counts{passes: 5, removed: 20, writes: 100, commits: 3, reads: 20}))
	r.say("round %d has no violation: %s", number, r.counts)
	r.deleteTopics(ctx)
	return r.counts
}

const (
	writes  = "writes"
	commits = "commits"
	reads   = "reads"
)

// work runs the scripts, and then the steps in random order under load.
func (r *round) work(ctx context.Context) {
	must.In("the script of a cut row", func() { r.tally("cut row", r.cutRow(ctx)) })
	must.In("the script of transactions", func() { r.transactionScript(ctx) })
	defer r.startLoad(ctx)()
	for n, i := range r.random.Perm(len(r.steps)) {
		if n > 0 && r.length > 0 && !r.hasTime() {
			break
		}
		name := r.steps[i]
		must.In(name, func() { r.tally(name, steps[name](r, ctx)) })
		r.meter.sample(ctx, r.cluster)
	}
	r.calm(ctx)
}

func (r *round) tally(name string, hit bool) {
	outcome := map[bool]string{true: "hit", false: "missed"}[hit]
	r.say("%s: %s", name, outcome)
	r.count(name+" "+outcome, 1)
}

// converge reads the logs until compaction has nothing left to do, and then once more from each broker.
func (r *round) converge(ctx context.Context) {
	r.say("the load has ended without a violation")
	reader := r.connect(r.cluster.Nodes[0])
	defer reader.Close()
	for _, p := range r.logs {
		_ = localcluster.Within(ctx, passPatience, "compaction", func() (bool, error) { // the checker reports it
			h := r.history
			h.Reads = append(r.witnesses(), reader.scan(ctx, p, 0, false, verify.Converged))
			must.Sleep(ctx, 100*time.Millisecond)
			return len(verify.Check(&h)[verify.NotCompacted]) == 0, nil
		})
	}
	r.readEverywhere(ctx, verify.Converged)
}

// witnesses are the reads that say which transactions have committed.
func (r *round) witnesses() (found []verify.Read) {
	for _, read := range r.history.Reads {
		if read.Phase == verify.Final && read.Committed && !r.history.Logs[read.Log].Marked {
			found = append(found, read)
		}
	}
	return found
}
