package main

import (
	"github.com/cpnode/cpnode/jepsen/checker"
	compactionverify "github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/test/framework/mutation"
)

// simulatedBugs are for the simulator's whole clusters.
var simulatedBugs = []mutation.Row{
	{"simulated: an acknowledgement before the commit", "broker/internal/write/commit.go",
		"w.setState(b.Batch, stateCommitting, nil)",
		"w.setState(b.Batch, stateCommitting, nil); b.Frame.Hold(); b.Done(Result{BaseOffset: -1}); b.Done = func(Result) {}",
		clusters(checker.CheckKept + "|lost write|torn transaction")},
	{"simulated: an inline batch overtakes an object", "broker/internal/write/path.go",
		"return pathObject, costsNoTime", "return fastest, true || costsNoTime",
		clusters(checker.CheckOrder + "|misses records")},
	{"simulated: a retry is committed twice", "broker/internal/write/commit.go",
		"\tif b.isIdempotent() {", "\tif b.isIdempotent() && b.TransactionalID != \"\" {", clusters(checker.CheckOnce)},
	{"simulated: a drain drops a request", "broker/internal/clientconn/disconnect.go",
		"c.disconnected.Load() && !lacksResponse(request)", "c.disconnected.Load()", clusters(checker.CheckKept)},
	{"simulated: an object is deleted while a fetch needs it", "server/cleanup.go",
		"\tspared := c.spared()\n\tif !slices",
		"\tif live, err := c.Embedded.ListFiles(ctx, &ops.ListFilesRequest{State: `uploaded`, Limit: 1}); err == nil {" +
			" for _, f := range live.Files { response.Files = append(response.Files, ops.FileToDelete{ObjectKey: f.ObjectKey}) } };" +
			" spared := c.spared()\n\tif !slices",
		clusters("cannot be read from offset|deleted while a read needed|of a file in use was deleted")},
	{"simulated: nobody takes a group over", "ops/groups_claim.go",
		"g.BrokerEpoch); err != nil || code == None {", "g.BrokerEpoch); err != nil || code == None || g.BrokerID > 0 {",
		clusters(verify.Paused + "|to read to the end of")},
	{"simulated: a GET is accepted as proof of location", "server/internal/storehealth/listings.go",
		"\tif areLagging {", "\tif areLagging || key != `` {",
		clustersFrom(firstSeedWithForwardedReads, "after its first upload to the replica|cannot be read from offset")},
	{"simulated: a new leader leaves deleted groups in the offsets feed", "server/internal/offsetsfeed/changes.go",
		"for name := range shown.groups {", "for name := range c.groups {",
		withFeature("offsets-feed", "the offsets feed differs from the state")},
	{"simulated: a write before the comparison", "raftnode/write_history.go", "	if !n.AdmitsWrites() {", "	if false {",
		withFeature("rollback", "a rolled-back cluster gives an acknowledged offset to another record")},
	{"simulated: a task has two active owners", "broker/group/streams_tasks.go",
		"return others == 0 && s.owners[p.Log()] == nil", "return others == 0",
		withFeature("streams-groups", "a task has two active owners|a replaced member has committed an offset: the streams member")},
	{"simulated: a fenced stream thread commits an offset", "broker/group/streams_tasks.go",
		"return !s.mayCommit(m, r.Generation, active)", "return r.Generation > m.Epoch",
		withFeature("streams-groups", "an offset from a fenced member")},
	{"simulated: a classic member commits in an earlier generation", "broker/group/commits.go",
		"if r.Generation != g.generationOf(", "if r.Generation > g.generationOf(",
		withFeature("replaced-members", "a replaced member has committed|a successor has missed a commit")},
	{"simulated: a member commits in an epoch before it got its partition back", "broker/group/reconcile.go",
		"return held.Since <= epoch", "return held.Since <= m.Epoch", withFeature("replaced-members", "a replaced member has committed")},
	{"simulated: a fetch of all offsets ignores the pending ones", "broker/offset_fetch.go",
		"if len(g.pending) == 0 {", "if len(g.pending) == 0 || g.request.Topics == nil {",
		withFeature("pending-offsets", "while a later one was pending")},
	{"simulated: a broker closes its writer before it has read the records with acks=0", "broker/shutdown.go",
		"\tb.awaitFinished((*connection).MayProduceWithoutAcks)\n", "", withFeature("clean-shutdown", "a record is lost")},
	{"simulated: a commit to several partitions wakes the fetches of only some", "broker/internal/read/notifier.go",
		"range changes.Logs {", "range changes.Logs[len(changes.Logs)/2:] {",
		withFeature("idle-partitions", "a waiting fetch was not woken")},
	{"simulated: a rejection hides the unknown outcome of the commit before it", "broker/internal/write/commit.go",
		"\t\tcase !unknown:", "\t\tcase !unknown || (inline && isInlineRejection(err)):",
		withFeature("unknown-commits", "a record is doubled")},
	{"simulated: a hold misses an object", "store/holds.go",
		"tx.Meta().LastFileID+1)", "max(tx.Meta().LastFileID, 1))",
		withFeature("backups,merging", "an object of a held backup was deleted")},
	{"simulated: giving up records drops the markers of aborted transactions", "scrub/give_up.go",
		"abortedBy[first]; isMarker {", "abortedBy[first]; isMarker && producer < 0 {",
		withFeature("give-up,transactions", compactionverify.OldCompacted+"|"+compactionverify.LostValue+"|a committed record has no row")},
	{"simulated: giving up records drops the intact batches behind a corrupt one", "scrub/finding.go",
		"return salvaged{row, front, back}", "return salvaged{row, front, recordbatch.Part{Batches: back.Batches[:0]}}",
		withFeature("give-up", "intact records would be given up")},
	{"simulated: a fenced producer gets its successor's epoch", "ops/transactions_init_producer.go",
		"\tnext.Previous = named\n", "\tif !exists || named != store.NoProducer {\n\t\tnext.Previous = named\n\t}\n",
		withFeature("pending-offsets", "a stale producer's request is accepted")},
	{"simulated: a shutdown waits for its pending batches without a timeout", "broker/shutdown.go",
		"b.writer.Close(ctx)", "b.writer.Close(b.ctx)", withFeature("clean-shutdown", "a shutdown during an outage takes too long")},
	{"simulated: a broker skips its drain unless it expects a standby", "broker/drain.go", "if isLast && !b.expectsStandby.Load() {",
		"if isLast || !b.expectsStandby.Load() {", withFeature("clean-shutdown", "has skipped its drain")},
	{"simulated: giving up records ignores a rejected row", "scrub/give_up.go",
		"if b.Error == ops.None {", "if b.Error == ops.None || len(rows) > 0 {", withFeature("give-up", "give-up reports success")},
	{"simulated: an epoch survives its fencing", "ops/brokers_fence.go",
		"newEpoch: retiresEpoch}", "newEpoch: retiresEpoch && b.Epoch < 0}",
		withoutWatchedFencing(withFeature("fencing", "a partition has two owners"))},
	{"simulated: a fencing hits the restarted broker", "broker/crashes.go",
		"BrokerID: crashed.ID, BrokerEpoch: crashed.Epoch, Crashed: true}", "BrokerID: crashed.ID}",
		withFeature("fencing", "a running broker is fenced without cause")},
}

// firstSeedWithForwardedReads is the first long seed whose bucket forwards reads to a replica. Such seeds are rare, so a slow machine
// would not reach one in time.
const firstSeedWithForwardedReads = "31"

// clusters finds a bug within ten minutes of long seeds.
func clusters(says string) tool { return clustersFrom("1", says) }

func clustersFrom(seed, says string) tool {
	return tool{simulator, []string{"--brokers", "--long", "--seed", seed, "--for", "10m", "--tries", "0"}, says}
}

// withFeature finds a bug within ten minutes of short seeds that have a feature.
func withFeature(feature, says string) tool {
	return tool{simulator, []string{"--brokers", "--with", feature, "--seed", "1", "--for", "10m", "--tries", "0"}, says}
}
