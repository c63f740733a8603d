package main

import "github.com/cpnode/cpnode/test/framework/mutation"

const readPath = "./broker/internal/read"

// readMutations are those of the Kafka port's read path.
var readMutations = []mutation.Row{
	{"reads: the tail is read row by row", "broker/internal/read/plan.go",
		"(s.live || shared ||", "(shared ||", test(readPath, "TestTailReadsEachObjectOnce")},
	{"reads: a replay takes the newest objects first", "broker/internal/read/plan.go",
		"cmp.Compare(a.order(), b.order())", "cmp.Compare(b.order(), a.order())", test(readPath, "TestReplayOfProducedObjectsReadsEachOnce")},
	{"reads: the rows of other brokers are read along", "broker/internal/read/plan.go",
		"smallGap   = 32 << 10", "smallGap   = 1 << 20", test(readPath, "TestReplayOfMergedRowsReadsLittleMoreThanItServes")},
	{"reads: nothing is read ahead", "broker/internal/read/readahead.go",
		"growth = 4", "growth = 0", test(readPath, "TestReplayReadsAheadOnceItIsUnderWay")},
	{"reads: a backlog starves other partitions", "broker/internal/read/fetch.go",
		"starveAfter = time.Second", "starveAfter = time.Hour", test(readPath, "TestBacklogStarvesNoPartition")},
	{"reads: a replay evicts the tail", "broker/internal/read/cache.go",
		"if pool.idle == 0 || (c.tail.idle > 0 && c.tail.bytes > c.tail.share) {",
		"if pool.idle == 0 || c.tail.idle > 0 {",
		test(readPath, "TestReplayLeavesTheTailInMemory")},
	{"reads: a row that is not in memory is skipped", "broker/internal/read/fetch.go",
		"if next <= r.LastOffset {", "if next <= r.LastOffset && len(content) > 0 {", test(readPath, "TestFetchSendsWhatItHasWhileAReadStalls")},
	{"reads: a damaged batch is served", "broker/internal/read/row.go",
		"case !isValidBatch(b.Batch):", "case recordbatch.OtherFormat(b.Batch):", test(readPath, "TestDamageCostsOnlyTheDamagedRecords")},
	{"reads: every slow GET is hedged", "broker/internal/hedge/hedge.go",
		"h.credit -= Every", "h.credit--", test(readPath, "TestHedgingIsBounded")},
	{"reads: every commit wakes every fetch", "broker/internal/read/notifier.go",
		"if changes.Reset {", "if changes.Reset || len(changes.Logs) > 0 {", test(readPath, "TestCommitWakesOnlyItsPartitions")},
}
