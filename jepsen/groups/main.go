// Command groups tests consumer groups of both protocols on three real processes under faults.
//
//	go run ./jepsen/groups [--for 30m] [--steps convert,kill] [--seed N] DIR
//
// A run consists of rounds, each with new topics and groups. The members of one group send single requests, so that the
// history says exactly what each was told and when. They join, leave, stall, die and lose answers, and the group must
// settle after each step. A second group of franz-go clients reads records meanwhile. Package verify checks the history.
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

func main() { command.Main("groups", start) }

type step func(*round, context.Context)

var steps = map[string]step{
	"churn":           amidChurn(func(_ *round, ctx context.Context) { must.Sleep(ctx, 2*session) }),
	"topics":          amidChurn((*round).changeTopics),
	"cut-coordinator": amidChurn((*round).cutCoordinator),
	"kill":            amidChurn(nodeFault("kill")),
	"pause":           amidChurn(nodeFault("pause")),
	"cut":             amidChurn(nodeFault("cut")),
	"restart":         amidChurn(nodeFault("restart")),
	"boot":            amidChurn(nodeFault("boot")),
	"quiet-kill":      (*round).quietKill,
	"late-writes":     (*round).lateWrites,
	"held-write":      (*round).heldWrite,
	"convert":         convert(func(*round, context.Context) {}),
	"convert-kill":    convert((*round).killCoordinator),
	"convert-cut":     convert((*round).cutCoordinator),
}

const quickSteps = "convert,quiet-kill"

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
	flags := flag.NewFlagSet("groups", flag.ContinueOnError)
	chosen := flags.String("steps", all, "the faults of a round, or quick")
	flags.DurationVar(&o.length, "for", 0, "how long new steps begin; without it there is one round")
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "chooses the order of steps, and the nodes of faults")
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
