package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/page"
	"github.com/cpnode/cpnode/jepsen/workload"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// expected is about how long a tour takes, which says how many partitions its
	// operations are spread over.
	expected = 2 * time.Minute
	// readers of the tour: what keeps reads under way at each of three nodes.
	readers = 3 * workload.ReadersPerNode
)

// tour is a cluster whose membership changes, and its clients.
type tour struct {
	options
	out      io.Writer
	cluster  *localcluster.Cluster // its nodes are the members, and those that are to be
	recorder *history.Recorder
	load     *workload.Workload
	old      *localcluster.Node // was lost; a copy of its directory was kept
	shown    string             // the status that the timeline shows last
}

// run takes the tour in its directory, and judges it.
func run(ctx context.Context, o options, out io.Writer) error {
	if err := localcluster.Provide(ctx, o.binary, filepath.Join(o.dir, checker.BinaryFile)); err != nil {
		return err
	}
	_, err := page.Judge(ctx, o.dir, o.seed, record(ctx, o, out), out)
	return err
}

// record takes the tour, from the first start of a node until all have stopped. No
// process is left.
func record(ctx context.Context, o options, out io.Writer) (err error) {
	defer must.Catch(&err)
	t := &tour{options: o, out: out}
	t.cluster = must.Get(localcluster.New(t.binaryPath(), o.dir, "n1"))
	t.cluster.Flags = cluster.Judged
	defer t.cluster.Close()
	t.cluster.Nodes[0].Flags = nil // a cluster of one needs no peers
	t.recorder = must.Get(history.Create(filepath.Join(o.dir, checker.HistoryFile)))
	defer func() { err = errors.Join(err, t.recorder.Close()) }()
	config := workload.Config{
		Nodes: workload.Endpoints(t.cluster), Readers: readers, Seed: o.seed,
		Operations: o.rate * int(expected/time.Second), Duration: expected,
	}
	t.load = must.Get(workload.New(config, t.recorder))
	defer t.load.Close()
	must.Do(t.cluster.Start(ctx))
	must.Do(t.load.Create(ctx))
	t.walk(ctx)
	must.Do(t.load.ReadAll(ctx, must.Get(t.cluster.Settle(ctx))))
	return t.cluster.StopAlike(ctx)
}

// walk goes through all steps while the clients work.
func (t *tour) walk(ctx context.Context) {
	t.load.Start(ctx)
	defer t.load.Stop()
	for i, s := range itinerary {
		name := fmt.Sprintf("%2d. %s", i+1, s.name)
		t.say("%s", name)
		must.In("step "+name, func() { t.step(ctx, name, s.take) })
	}
}

// step takes one step, lets the clients go on for a while, and looks whether all
// that was acknowledged so far is there.
func (t *tour) step(ctx context.Context, name string, take func(*tour, context.Context)) {
	t.shown = ""
	f := nemesis.Fault{Kind: name}
	must.Do(f.Take(ctx, t.cluster, t.recorder.Now, func() { take(t, ctx) }))
	f.Nodes = localcluster.IDs(t.cluster.Nodes)
	t.direct()
	must.Sleep(ctx, t.hold)
	t.load.Rest(func() { t.judge(ctx) })
	must.Do(nemesis.Append(filepath.Join(t.dir, checker.FaultsFile), f))
}

// judge holds what the cluster has, while all clients rest, against what they were
// told.
func (t *tour) judge(ctx context.Context) {
	index := must.Get(t.cluster.Settle(ctx))
	must.Do(t.load.ReadThrough(ctx))
	records := must.Get(t.recorder.SoFar())
	verdict := must.Get(checker.CheckSoFar(records, checker.DefaultConfig()))
	if !verdict.OK() {
		n := len(verdict.Violations)
		must.Fail("%d violations: %v; undecided: %v", n, verdict.Violations[:min(3, n)], verdict.Unknown)
	}
	commits, _ := acknowledged(records)
	t.say("   every member is at index %d; all %d acknowledged commits are there", index, commits)
}

// acknowledged is how many commits were, and the index of the last entry of a write
// that was.
func acknowledged(records []*history.Record) (commits int, index uint64) {
	for _, r := range records {
		if r.Outcome == history.OK && r.Op == "commit-file" {
			commits++
			index = max(index, r.Index)
		}
	}
	return commits, index
}

// direct has the clients ask the nodes that are members now, where they are now.
func (t *tour) direct() { must.Do(t.load.Use(workload.Endpoints(t.cluster))) }

// say adds a line to the timeline.
func (t *tour) say(format string, args ...any) {
	fmt.Fprintf(t.out, "%6.1fs  %s\n", time.Duration(t.recorder.Now()).Seconds(), fmt.Sprintf(format, args...))
}
