package main

import (
	"context"
	"os"
	"os/exec"
	"strings"

	"github.com/cpnode/cpnode/test/framework/mutation"
)

// raceBugs are data races that no checker notices, so only the race detector can find them.
var raceBugs = []mutation.Row{
	{"simulated: a data race in the walk of a table's files", "tables/files.go",
		"	w.mu.Lock()\n	defer w.mu.Unlock()\n	return w.fn(path, size)", "	return w.fn(path, size)",
		raceIn("tables.(*fileWalk).visit")},
	{"simulated: a data race between the mirror's copies", mirrorDir + "transfer.go",
		"	t.copied.Add(1)\n", "	t.copied.Add(1)\n	t.inaccessible = nil\n",
		raceIn("mirror.(*transfer).upload")},
}

// raceIn finds a bug with make race-brokers. The race detector's report must contain this function.
type raceIn string

// Catch implements mutation.Catcher.
func (function raceIn) Catch(ctx context.Context, _, overlay string) (caught bool, said string, err error) {
	step := exec.CommandContext(ctx, "make", "race-brokers")
	step.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+overlay)
	out, err := step.CombinedOutput()
	failed, err := mutation.Failed(ctx, err)
	output := string(out)
	hasReport := strings.Contains(output, "WARNING: DATA RACE") && strings.Contains(output, string(function))
	return failed && hasReport, output, err
}
