// Command recovery shows on real processes that the bucket alone restores a cluster.
//
//	go run ./jepsen/recovery [--store s3|directory] [--faults loss,race] [--rounds 3 | --for 15m] [--seed N] DIR
//
// Three nodes serve Kafka clients while merging, compaction, retention and reclaiming run. Each fault ends with the
// loss of all disks and `cpnode restore --from-bucket`. The restored cluster is checked against what was acknowledged,
// and meets the next fault. One consumer runs through all of it.
//
// DIR must not exist yet; it is left with the logs of every cluster. The exit code is 1 after any finding.
package main

import (
	"context"
	"flag"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/command"
	"github.com/cpnode/cpnode/test/must"
)

func main() { command.Main("recovery", start) }

type options struct {
	dir    string
	binary string // of cpnode; empty: built from this module
	store  string
	faults []fault
	rounds int
	lasts  time.Duration // takes the place of rounds
	seed   uint64
}

// fault ends with a restored cluster that has been checked.
type fault struct {
	name    string
	run     func(*scenario, context.Context)
	needsS3 bool // it holds or fails requests
}

var faults = []fault{
	{"loss", (*scenario).loseDisks, false},
	{"minority", (*scenario).strandLeader, false},
	{"clock", (*scenario).jumpClocks, false},
	{"puts", (*scenario).disturbPuts, true},
	{"floor", (*scenario).killAtFloor, true},
	{"outage", (*scenario).outage, true},
	{"alive", (*scenario).restoreBesideOwner, false},
	{"overtaken", (*scenario).restoreDuringFloor, true},
	{"paused", (*scenario).restoreDuringPause, false},
	{"race", (*scenario).raceRestores, false},
	{"stale", (*scenario).recoverStaleDisk, false},
}

func start(ctx context.Context, args []string, out io.Writer) (err error) {
	defer must.Catch(&err)
	var o options
	flags := flag.NewFlagSet("recovery", flag.ContinueOnError)
	flags.StringVar(&o.store, "store", objectstore.TypeS3, "s3 for a simulated S3 endpoint, or directory")
	names := flags.String("faults", "all", "all that the store allows, or some of "+faultNames())
	flags.IntVar(&o.rounds, "rounds", 1, "how often each fault is injected")
	flags.DurationVar(&o.lasts, "for", 0, "inject faults for this long instead")
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "of the order of faults and the points that are verified")
	flags.StringVar(&o.binary, "cpnode", "", "binary to run, with the build tag faults; built from this module when not given")
	must.Do(flags.Parse(args))
	must.Hold(o.store == objectstore.TypeS3 || o.store == objectstore.TypeDirectory, "store must be s3 or directory")
	must.Hold(o.rounds > 0, "rounds must be at least 1")
	must.Hold(o.lasts >= 0, "for must not be negative")
	o.faults = selectFaults(*names, o.store == objectstore.TypeS3)
	o.dir = must.Get(command.NewDir(flags))
	run(ctx, o, out)
	return nil
}

func faultNames() string {
	var names []string
	for _, f := range faults {
		names = append(names, f.name)
	}
	return strings.Join(names, ",")
}

func selectFaults(names string, s3 bool) (selected []fault) {
	if names == "all" {
		return slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return f.needsS3 && !s3 })
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(faults, func(f fault) bool { return f.name == name })
		must.Hold(i >= 0, "unknown fault %q: faults must be all, or some of %s", name, faultNames())
		must.Hold(s3 || !faults[i].needsS3, "fault %s needs --store s3", name)
		selected = append(selected, faults[i])
	}
	return selected
}
