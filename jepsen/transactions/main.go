// Command transactions tests Kafka transactions on three real processes under faults.
//
//	go run ./jepsen/transactions [--for 30m] [--steps kill,zombie] [--franz-go] [--seed N] DIR
//
// A run consists of rounds. In each, clients of Java, librdkafka and franz-go copy numbered records between topics
// through a proxy that holds requests back, while one step follows the other: a fault, or a script that sends single
// requests in an order that is hard to hit by chance. Package verify then checks the round's history.
//
// DIR must not exist yet. It is left with the logs and data of the nodes, and the history of the last round. The exit
// code is 1 if a round has a violation or is vacuous.
package main

import (
	"context"
	"flag"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/test/command"
	"github.com/cpnode/cpnode/test/must"
)

func main() { command.Main("transactions", start) }

type step struct {
	name string
	run  func(*round, context.Context)
}

// restoreStep is the last of a round, because it invalidates what was read shortly before.
const restoreStep = "restore"

var steps = []step{
	script("late-end", (*scene).lateEnd),
	script("late-batch", (*scene).lateBatch),
	script("late-offsets", (*scene).lateOffsets),
	script("zombie", (*scene).zombie),
	script("timeout", (*scene).timeout),
	script("pending-offsets", (*scene).pendingOffsets),
	script("merge", (*scene).merge),
	script("trash", (*scene).trash),
	nodeFault("kill"), nodeFault("pause"), nodeFault("cut"), nodeFault("mix"),
	nodeFault("restart"), nodeFault("transfer"), nodeFault("clock"), nodeFault("boot"),
	fault("slow-puts", (*round).slowPuts),
	fault("freeze", (*round).freezeCopiers),
	fault("fence", (*round).fenceCopiers),
	{restoreStep, (*round).restore},
}

// quickSteps take less than a minute.
const quickSteps = "late-end,late-batch,late-offsets,zombie,timeout,pending-offsets,merge,trash,kill,restore"

type options struct {
	dir     string
	steps   []step
	length  time.Duration
	seed    uint64
	binary  string // of cpnode; empty: built from this module
	franzGo bool   // no clients in other languages
}

func parse(args []string) (o options) {
	var names []string
	for _, s := range steps {
		names = append(names, s.name)
	}
	flags := flag.NewFlagSet("transactions", flag.ContinueOnError)
	chosen := flags.String("steps", strings.Join(names, ","), "the steps of a round, or quick")
	flags.DurationVar(&o.length, "for", 0, "how long new rounds begin; there is at least one")
	flags.Uint64Var(&o.seed, "seed", rand.Uint64N(1e9), "chooses the order of steps, and the nodes and times of faults")
	flags.StringVar(&o.binary, "cpnode", "", "binary to run, of a build with the tag faults; built from this module when not given")
	flags.BoolVar(&o.franzGo, "franz-go", false, "leave out Java and librdkafka")
	must.Do(flags.Parse(args))
	if *chosen == "quick" {
		*chosen = quickSteps
	}
	for name := range strings.SplitSeq(*chosen, ",") {
		i := slices.Index(names, name)
		must.Hold(i >= 0, "steps: %q is not one of %s", name, strings.Join(names, ", "))
		o.steps = append(o.steps, steps[i])
	}
	o.dir = must.Get(command.NewDir(flags))
	return o
}

func start(ctx context.Context, args []string, out io.Writer) error {
	return must.Try(func() { run(ctx, parse(args), out) })
}
