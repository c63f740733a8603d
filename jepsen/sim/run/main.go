// Command run simulates clusters, one a seed, and judges them.
//
//	go run ./jepsen/sim/run [--seed S] [--seeds N] [--for 60s] [--keep 0,3,4] [--exact] [-v]
//	go run -tags synctests ./jepsen/sim/run --brokers [--with tables,mirror] [--long] [--reach FILE] [the same flags]
//
// The first simulates the control plane, and the second whole clusters with Kafka clients.
// With go run -race, a data race fails its seed.
//
// Each seed runs in a process of its own, so that whatever becomes of it is known. One
// that fails is shown with what happened, the fewest faults found that make it fail
// again, and the command that runs it. The exit code is then 1.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/sim/exact"
	"github.com/cpnode/cpnode/jepsen/sim/mix"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/command"
	"github.com/cpnode/cpnode/test/framework/must"
)

func main() {
	store.ChildMain()
	if len(os.Args) > 1 && os.Args[1] == childArg { // before anything that needs a thread
		command.End("sim", child(os.Args[2:]))
		return
	}
	command.Main("sim", start)
}

// options are what the command line says.
type options struct {
	seed     uint64
	seeds    int           // 0: as many as there is time for
	length   time.Duration // of real time; 0: until all seeds are done
	keep     []int         // faults of the one seed; nil: all
	parallel int
	tries    int           // to find fewer faults that fail
	stop     int           // failing seeds after which no more are run
	times    int           // how often each seed runs
	limit    time.Duration // of real time, for one run
	dir      string
	verbose  bool
	shape    shape
	reach    string // the file for the coverage profile; empty: statements are not counted
	exact    bool   // each run of a seed is the same
	overlay  string // for go build -overlay, of an exact child
}

func start(ctx context.Context, args []string, out io.Writer) (err error) {
	defer must.Catch(&err)
	o := parse(args)
	dir := must.Get(os.MkdirTemp(o.dir, "cpnode-sim-"))
	defer os.RemoveAll(dir)
	r := runner{options: o, children: children{exact: o.exact, base: dir, limit: o.limit}, out: out}
	built := must.Get(os.MkdirTemp("", "cpnode-sim-build-")) // nothing may be executed in memory, often
	defer os.RemoveAll(built)
	switch {
	case o.exact:
		r.children.binary = must.Get(exact.Build(ctx, built, o.overlay))
	case o.reach != "":
		must.In("--reach", func() { must.Do(os.WriteFile(o.reach, nil, 0o600)) }) // a wrong path must not cost the whole run
		fmt.Fprintln(out, "building the simulator with counters, which takes minutes the first time")
		r.children.binary = buildCounting(ctx, built)
		r.children.counts = must.Get(os.MkdirTemp(dir, "counts-"))
		defer reportStatements(ctx, out, r.children.counts, o.reach)
	default:
		r.children.binary = must.Get(os.Executable())
	}
	return r.run(ctx)
}

func parse(args []string) (o options) {
	flags := flag.NewFlagSet("sim", flag.ContinueOnError)
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "first seed; the ones after it follow")
	flags.IntVar(&o.seeds, "seeds", 0, "how many seeds; 0: 1, or with --for as many as there is time for")
	flags.DurationVar(&o.length, "for", 0, "begin no seed after this time")
	flags.IntVar(&o.parallel, "parallel", runtime.NumCPU(), "seeds at a time")
	flags.IntVar(&o.tries, "tries", 60, "runs to find the fewest faults with which a seed fails; 0: do not look")
	flags.IntVar(&o.stop, "failures", 1, "begin no seed after so many have failed")
	flags.IntVar(&o.times, "times", 1, "run each seed so many times")
	flags.DurationVar(&o.limit, "limit", 5*time.Minute, "time that one run may take; then it fails, and says where it is")
	flags.StringVar(&o.dir, "dir", memory(), "where directories are made for the nodes; memory is much faster")
	keep := flags.String("keep", "", "only these faults of the seed, by their number")
	flags.BoolVar(&o.exact, "exact", false, "repeat each seed exactly, with a runtime of Go changed for it; needs "+exact.Release)
	flags.StringVar(&o.overlay, "overlay", "", "with --exact: build the simulator with this map of files, as go build -overlay")
	flags.BoolVar(&o.shape.Brokers, "brokers", false, "simulate whole clusters with Kafka clients; needs the build tag "+exact.Tag)
	flags.BoolVar(&o.shape.Long, "long", false, "with --brokers: only long seeds, which have the default time-outs")
	flags.Func("with", "with --brokers: only short seeds, with these `features` on: "+featureList(mix.Features()), o.shape.addFeatures)
	flags.StringVar(&o.reach, "reach", "", "count the statements that the seeds reach, and write the coverage profile to this `file`")
	flags.BoolVar(&o.verbose, "v", false, "print the nodes' logs")
	must.Do(flags.Parse(args))
	must.In("--keep", func() { o.keep = must.Get(numbers(*keep)) })
	if (o.seeds == 0 && o.length == 0) || *keep != "" {
		o.seeds = 1
	}
	must.Hold(!o.shape.Brokers || o.exact || hasTag, "--brokers needs a build of franz-go for simulated time: go run -tags %s", exact.Tag)
	must.Hold(o.shape.Brokers || (!o.shape.Long && o.shape.With == nil), "--long and --with are for --brokers")
	must.Hold(!o.shape.Long || o.shape.With == nil, "--with is for short seeds, so leave out --long")
	must.Hold(o.reach == "" || !o.exact, "--reach and --exact each need a build of their own, so give only one")
	must.Hold(o.overlay == "" || o.exact, "--overlay is for --exact")
	must.Hold(flags.NArg() == 0, "there are no arguments but flags")
	must.Hold(o.seeds >= 0 && min(o.parallel, o.times, o.stop) >= 1, "--seeds, --parallel, --times and --failures are at least 1")
	must.Hold(o.length >= 0 && o.tries >= 0, "--for and --tries cannot be negative")
	must.Hold(o.limit > 0, "--limit must be above 0")
	faults := len(o.shape.scenario(o.seed).Faults)
	for _, number := range o.keep {
		must.Hold(number >= 0 && number < faults, "--keep: seed %d has the faults 0 to %d", o.seed, faults-1)
	}
	return o
}

// memory is a file system in memory where there is one, else empty.
func memory() string {
	const dir = "/dev/shm"
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return dir
	}
	return ""
}

// numbers reads a list with commas; nil is an empty one, and "none" one without numbers.
func numbers(list string) (all []int, err error) {
	switch list {
	case "":
		return nil, nil
	case none:
		return []int{}, nil
	}
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	return all, nil
}

// none is the list of no faults.
const none = "none"

// list is what numbers reads.
func list(all []int) string {
	if len(all) == 0 {
		return none
	}
	var texts []string
	for _, n := range all {
		texts = append(texts, strconv.Itoa(n))
	}
	return strings.Join(texts, ",")
}
