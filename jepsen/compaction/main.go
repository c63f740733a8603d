// Command compaction tests log compaction on three real processes under faults.
//
//	go run ./jepsen/compaction [--for 30m] [--steps kill-worker,lag] [--seed N] DIR
//
// A run consists of rounds, each with new topics. A round begins with scripts on a quiet partition. Then writers update
// and delete keys and readers begin anew, while one fault follows the other. At the end the logs must converge to one
// record a key. Package verify checks the round's history.
//
// DIR must not exist yet. It is left with the logs and data of the nodes, and the history of the last round. The exit
// code is 1 if a round has a violation or is vacuous.
package main

import (
	"context"
	"flag"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/test/command"
	"github.com/cpnode/cpnode/test/must"
)

func main() { command.Main("compaction", start) }

// step injects a fault, and reports whether it hit what it aims at.
type step func(*round, context.Context) (hit bool)

var steps = map[string]step{
	"calm":           (*round).calm,
	"kill-worker":    (*round).killWorker,
	"kill-leader":    (*round).killLeader,
	"entries":        betweenEntries(onFollower),
	"entries-worker": betweenEntries(onLeader),
	"late-swap":      (*round).lateSwap,
	"slow-puts":      (*round).slowPuts,
	"lag":            (*round).lag,
	"trash":          (*round).trash,
	"kill":           nodeFault("kill"),
	"pause":          nodeFault("pause"),
	"cut":            nodeFault("cut"),
	"restart":        nodeFault("restart"),
	"clock":          nodeFault("clock"),
	"boot":           nodeFault("boot"),
}

// quickSteps seldom have to wait for a lease to end.
const quickSteps = "kill-leader,entries"

type options struct {
	dir    string
	steps  []string
	length time.Duration
	seed   uint64
	binary string // of cpnode; empty: built from this module
}

func start(ctx context.Context, args []string, out io.Writer) (err error) {
	defer must.Catch(&err)
	var o options
	all := strings.Join(slices.Sorted(maps.Keys(steps)), ",")
	flags := flag.NewFlagSet("compaction", flag.ContinueOnError)
	chosen := flags.String("steps", all, "the faults of a round, or quick")
	flags.DurationVar(&o.length, "for", 0, "how long new steps begin; without it there is one round")
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "chooses the order of steps, and the nodes and times of faults")
	flags.StringVar(&o.binary, "cpnode", "", "binary to run, of a build with the tag faults; built from this module when not given")
	must.Do(flags.Parse(args))
	if *chosen == "quick" {
		*chosen = quickSteps
	}
	o.steps = strings.Split(*chosen, ",")
	for _, name := range o.steps {
		must.Hold(steps[name] != nil, "steps: %q is not one of %s", name, all)
	}
	o.dir = must.Get(command.NewDir(flags))
	run(ctx, o, out)
	return nil
}
