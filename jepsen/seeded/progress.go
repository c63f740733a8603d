package main

import (
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/test/mutation"
)

const healthFile = "server/internal/health/watcher.go"

var progressBugs = []mutation.Row{
	{"progress: a broker without the bucket keeps its partitions", healthFile,
		"serves && response.HasSuccessor &&", "serves && response.HasSuccessor && now.cause != api.CauseObjectStore &&",
		progress("failing-bucket-follower", verify.Paused)},
	{"progress: a stale state goes unnoticed", healthFile,
		"case hangs || staleness >= staleAfter:", "case staleness < 0:", progress("hung-disk-follower", verify.Paused)},
	{"progress: a leader without the bucket stays leader", healthFile,
		`&& response.NextLeader != "" {`, `&& response.NextLeader == w.Name {`, progress("failing-bucket-leader", verify.RecoveryPoint)},
}

// progress finds a bug with one fault of that workload.
func progress(fault, says string) tool { return workload("progress", fault, says, "--franz-go") }
