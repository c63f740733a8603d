package plane

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/cpnode/cpnode/raftnode"
)

// work is one workload, selected by name.
type work struct {
	name string
	run  func(*runner)
}

// works are in the order in which they run: size changes the stored state and
// comes last.
var works = []work{
	{"disk", (*runner).disk},
	{"commit", (*runner).commit},
	{"find", (*runner).find},
	{"list-offsets", (*runner).listOffsets},
	{"delete-topic", (*runner).deleteTopic},
	{"purge", (*runner).purge},
	{"prune", (*runner).prune},
	{"retention", (*runner).retention},
	{"idle", (*runner).idle},
	{"snapshot", (*runner).snapshot},
	{"catch-up", (*runner).catchUp},
	{"restart", (*runner).restart},
	{"size", (*runner).size},
}

// peerWorks run before those if there is a peer. Their nodes are processes.
var peerWorks = []work{
	{"commits", (*runner).commitsBesideEtcd},
	{"reads", (*runner).readsBesideEtcd},
	{"mixes", (*runner).mixes},
	{"growth", (*runner).growth},
}

// WorkNames are the names that Options.Work may hold, in the order in which they run.
func WorkNames() []string { return names(works) }

func names(works []work) (names []string) {
	for _, w := range works {
		names = append(names, w.name)
	}
	return names
}

// chosen returns the workloads of a run.
func (o Options) chosen() []work {
	switch {
	case o.Peer == "":
		return named(works, o.Work)
	case len(o.PeerWork) == 0:
		return slices.Concat(peerWorks, named(works, o.Work))
	}
	return slices.Concat(named(peerWorks, o.PeerWork), named(works, o.Work))
}

func named(works []work, names []string) []work {
	return slices.DeleteFunc(slices.Clone(works), func(w work) bool { return !slices.Contains(names, w.name) })
}

// runner is one run.
type runner struct {
	*trial
	options Options
	report  *Report
	stored  map[int]*stored // by nodes, once a work has asked for it
}

// Run runs the selected workloads. It removes its files, also on failure or cancellation.
func Run(ctx context.Context, options Options) (*Report, error) {
	if err := options.Validate(); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(options.Dir, "cpnode-bench-")
	if err != nil {
		return nil, fmt.Errorf("dir: %w", err)
	}
	began := time.Now()
	r := &runner{trial: &trial{ctx: ctx, dir: dir}, options: options, stored: map[int]*stored{}, report: &Report{
		Machine: thisMachine(dir, options.settings()), Scale: options.Scale, Started: began, PointSec: options.Duration.Seconds(),
	}}
	for _, w := range options.chosen() {
		if w.run(r); r.failed() {
			r.err = fmt.Errorf("%s: %w", w.name, r.err)
			break
		}
	}
	r.report.Seconds = time.Since(began).Seconds()
	for _, s := range r.stored {
		s.remove()
	}
	if !r.check(os.RemoveAll(dir)) {
		return nil, r.err
	}
	return r.report, nil
}

// settings describes the node settings that affect performance.
func (o Options) settings() string {
	c := raftnode.DefaultConfig()
	return fmt.Sprintf("state.sync %s, raft.log.store %s, at most %d entries an append, %d rows an entry of a purge", o.Sync, c.RaftLogStore, c.MaxAppendEntries, c.Settings.PurgeRows)
}

func (r *runner) step(format string, args ...any) {
	if r.options.Progress != nil && !r.failed() {
		r.options.Progress(fmt.Sprintf(format, args...))
	}
}

// add puts a line in the report, to be filled in further.
func (r *runner) add(work, setup, unit string, f Figures) *Line {
	r.report.Lines = append(r.report.Lines, Line{Work: work, Setup: setup, Unit: unit, Figures: f})
	return &r.report.Lines[len(r.report.Lines)-1]
}

// onClusters calls fn with a new cluster of each size, which is removed after.
func (r *runner) onClusters(sizes []int, fn func(*cluster)) {
	for _, nodes := range sizes {
		c := r.newCluster(nodes, r.options.stateSync())
		if !r.failed() {
			fn(c)
		}
		c.remove()
	}
}

// point measures ours between two halves of its baseline, all with the same number of clients.
func (r *runner) point(clients int, ours, floor call) (s, bound sample) {
	d := r.options.Duration
	before := r.measure(clients, d/2, floor)
	s = r.measure(clients, d, ours)
	return s, join(before, r.measure(clients, d/2, floor))
}

func nodesText(n int) string { return english.Plural(n, "node", "") }

func clientsText(n int) string { return english.Plural(n, "client", "") }
