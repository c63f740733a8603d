package main

import (
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/test/framework/mutation"
)

const examinationFile = "server/internal/health/examination.go"

var progressBugs = []mutation.Row{
	{"progress: a broker without the bucket keeps its partitions", examinationFile,
		"e.Sick = staleForLong || failsStore", "e.Sick = staleForLong && !failsStore", progress("failing-bucket-follower", verify.Paused)},
	{"progress: a stale state goes unnoticed", examinationFile,
		"if w.Node == nil || leads {", "if w.Node == nil || leads || w.Name != `` {", progress("hung-disk-follower", verify.Paused)},
	{"progress: a leader without the bucket stays leader", "server/internal/health/watcher.go",
		`if !isUnhealthyLeader || to == "" ||`, `if !isUnhealthyLeader || to != w.Name ||`,
		progress("failing-bucket-leader", verify.RecoveryPoint)},
	{"progress: the session of a silent broker never expires", "api/sessions/sessions.go",
		"if silence <= s.config.Timeout {", "if silence <= time.Hour {", progress("drops-outgoing-follower", verify.StaysListed)},
	{"progress: a killed broker keeps its session", "broker/crashes.go",
		"featureLevel() >= ops.FastFencingLevel", "featureLevel() < ops.FastFencingLevel", progress("killed-follower", verify.Paused)},
}

// progress finds a bug with one fault of that workload.
func progress(fault, says string) tool { return workload("progress", fault, says, "--franz-go") }
