package main

import (
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/test/mutation"
)

// simulatedBugs are for the simulator's whole clusters.
var simulatedBugs = []mutation.Row{
	{"simulated: an acknowledgement before the commit", "broker/internal/write/commit.go",
		"w.setState(b.Batch, stateCommitting, nil)",
		"w.setState(b.Batch, stateCommitting, nil); b.keepFrame(); b.Done(Result{BaseOffset: -1}); b.Done = func(Result) {}",
		clusters(checker.CheckKept + "|lost write|torn transaction")},
	{"simulated: an inline batch overtakes an object", "broker/internal/write/path.go",
		"return pathObject, costsNoTime", "return fastest, true || costsNoTime",
		clusters(checker.CheckOrder + "|misses records")},
	{"simulated: a retry is committed twice", "broker/internal/write/commit.go",
		"\tif b.isIdempotent() {", "\tif b.isIdempotent() && b.TransactionalID != \"\" {", clusters(checker.CheckOnce)},
	{"simulated: a drain drops a request", "broker/internal/clientconn/disconnect.go",
		"c.disconnected.Load() && !lacksResponse(request)", "c.disconnected.Load()", clusters(checker.CheckKept)},
	{"simulated: an object is deleted while a fetch needs it", "store/files.go",
		"if s.value.BatchCount > 0 {", "if s.value.BatchCount > 0 && s.value.BatchCount != 1 {",
		clusters("cannot be read from offset|deleted while a read needed|of a file in use was deleted")},
	{"simulated: nobody takes a group over", "ops/groups_claim.go",
		"g.BrokerEpoch); err != nil || code == None {", "g.BrokerEpoch); err != nil || code == None || g.BrokerID > 0 {",
		clusters(verify.Paused)},
}

// clusters finds a bug within ten minutes of seeds.
func clusters(says string) tool {
	return tool{simulator, []string{"--brokers", "--seed", "1", "--for", "10m", "--tries", "0"}, says}
}
