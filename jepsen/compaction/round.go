package compaction

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// passPatience allows for a lease to end, and for the time to reach a cluster clock that was ahead.
const passPatience = 90 * time.Second

// round has topics and a history of its own.
type round struct {
	*running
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
func (t *running) runRound(ctx context.Context, number int) report.Counts {
	r := &round{running: t, name: fmt.Sprint("r", number), meter: meter{}, counts: report.Counts{}}
	r.history = verify.History{Logs: map[string]verify.Rules{}, Transactions: map[string]verify.Transaction{}}
	r.createTopics(ctx)
	err := errors.Join(must.Try(func() { r.work(ctx) }), must.Try(func() { r.readFinal(ctx) }))
	if err == nil && len(verify.Check(&r.history)) == 0 {
		err = must.Try(func() {
			r.converge(ctx)
			r.checkObjects(ctx)
		})
	}
	r.Conclude(&r.history, verify.Check(&r.history).Lines(), err)
	r.counts.Add(r.meter.sample(ctx, r.Cluster))
	r.counts[writes], r.counts[commits], r.counts[reads] = len(r.history.Writes), len(r.history.Transactions), len(r.history.Reads)
	must.Do(r.counts.Require(report.Counts{passes: 5, removed: 20, writes: 100, commits: 3, reads: 20}))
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
	r.InjectRound(ctx, r)
	r.calm(ctx)
}

func (r *round) tally(name string, hit bool) {
	outcome := map[bool]string{true: "hit", false: "missed"}[hit]
	r.Say("  %s: %s", name, outcome)
	r.count(name+" "+outcome, 1)
}

// converge reads the logs until compaction has nothing left to do, and then once more from each broker.
func (r *round) converge(ctx context.Context) {
	r.Say("the load has ended without a violation")
	reader := r.connect(r.Nodes[0])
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
