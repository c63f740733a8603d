package main

import "github.com/cpnode/cpnode/test/mutation"

// epochMutations are those of what clients see after a restore.
var epochMutations = []mutation.Row{
	{"restore: epoch not raised", "raftnode/datadir/lineage.go",
		"return int32(min(max(int64(used)+1, int64(now.Sub(epochZero)/time.Second)), math.MaxInt32))", "return min(used, math.MaxInt32)",
		test("./archive", "TestRestoreEndsTheRunningCluster")},
	{"restore: partitions begin no epoch", "store/leader_epochs.go",
		"logs[i].beginEpoch(lineage.LeaderEpoch)", "logs[i].beginEpoch(0 * lineage.LeaderEpoch)", test("./broker", "TestRunningClientsSkipNoRecordAfterARestore")},
	{"restore: epoch begins at the log start", "store/leader_epochs.go",
		"EpochStart{epoch, l.HighWatermark}", "EpochStart{epoch, l.LogStartOffset}", test("./store", "TestEveryLogBeginsTheLeaderEpoch")},
	{"restore: partitions after the first step keep their epoch", "store/leader_epochs.go",
		"next = new(decodeLogKey(key))", "next = nil", test("./raftnode/datadir", "TestLineageReachesEveryPartitionAndGroup")},
	{"restore: a later partition begins in epoch 0", "store/logs.go",
		"l.beginEpoch(lineage.LeaderEpoch)", "l.beginEpoch(0 * lineage.LeaderEpoch)", test("./store", "TestLogCreatedAfterARestoreBeginsInItsEpoch")},
	{"restore: a full history hides a truncation", "store/leader_epochs.go",
		"h[1].StartOffset = h[0].StartOffset", "", test("./store", "TestFullHistoryHidesNoTruncation")},
	{"restore: an old epoch is not fenced", "broker/internal/read/epochs.go",
		"believed < 0 || believed == current", "believed <= current", test("./broker", "TestRestoreBeginsALeaderEpoch")},
	{"restore: a record batch has the epoch of the first", "broker/internal/read/response.go",
		"p.epochs.At(b.offset)", "p.epochs.At(p.offset)", test("./broker", "TestEpochsOfAMergedRowAndOfAnUndoneRestore")},
	{"restore: a session ignores a changed epoch", "broker/internal/read/session.go",
		" || p.believedEpoch != asked.CurrentLeaderEpoch", "", test("./broker", "TestFetchSessionChecksEpochs")},
	{"restore: every gap of a producer is accepted", "ops/commit_plan.go",
		"s.Entries[s.Count-1].AssignedOffset < start && ", "", test("./broker", "TestIdempotentProducerSkipsWhatARestoreLost")},
	{"restore: an old repeat is taken for a gap", "ops/commit_plan.go",
		" && ahead <= math.MaxInt32/2", "", test("./broker", "TestIdempotentProducerSkipsWhatARestoreLost")},
	{"restore: groups keep their members", "raftnode/datadir/lineage.go",
		"return inSteps(s, emptyGroups)", "return nil", test("./raftnode/datadir", "TestLineageReachesEveryPartitionAndGroup")},
	{"restore: watchers still see former brokers", "raftnode/datadir/lineage.go",
		"return tx.AmendLastEntry()", "return nil", test("./raftnode/datadir", "TestFormerBrokersAreFencedAtEveryLevel")},
	{"restore: a read-only cluster uploads records", "broker/produce.go",
		"b.readOnly(); err != nil", "b.readOnly(); false", test("./broker", "TestReadOnlyClusterRefusesProduce")},
}
