package main

import "github.com/cpnode/cpnode/test/mutation"

// inlineMutations are those of small writes.
var inlineMutations = []mutation.Row{
	{"inline: an object overtakes a buffer", "broker/internal/write/route.go",
		"for b.route.inline > 0 {", "for b.route.inline < 0 {",
		test("./broker/internal/write", "TestEachBatchOnceAndInOrderWhicheverWayItTakes")},
	{"inline: a key is looked up and not fenced", "broker/internal/write/inline.go",
		"Fence: true", "Fence: false", test("./broker/internal/write", "TestEachBatchOnceAndInOrderWhicheverWayItTakes")},
	{"inline: a partition stays in the bucket", "broker/internal/write/route.go",
		"p.object != w.open:", "p.object == nil:", test("./broker/internal/write", "TestSmallBatchesPassThoseOfOtherPartitionsOnly")},
	{"inline: a batch overtakes the other queue", "broker/internal/write/route.go",
		"(p.inline == 0 || p.queue == q)", "true", test("./broker/internal/write", "TestEachBatchOnceAndInOrderWhicheverWayItTakes")},
	{"inline: a producer that has sent all it had is held back", "broker/internal/write/sender.go",
		"2*r.last < r.largest || 2*r.lastBatches < width", "false", test("./broker/internal/write", "TestWhoGoesThroughTheLog")},
	{"inline: the budget is never used up", "broker/internal/write/budget.go",
		"b.debt(now) + b.cost(bytes)", "b.debt(now)", test("./broker/internal/write", "TestWhoGoesThroughTheLog")},
	{"inline: a broker ignores its share of the cluster's budget", "broker/internal/cluster/registration.go",
		"r.setShare(response.InlineShare)", "r.setShare(0)", test("./broker/internal/write", "TestBrokersShareTheBudgetOfTheCluster")},
	{"inline: a wide producer is tried for a short backlog", "broker/internal/write/sender.go",
		"s.width <= widePartitions ||", "s.width >= 0 ||",
		test("./broker/internal/write", "TestSteadyProducerStaysOnTheBucketAfterABacklog")},
	{"inline: a trial never fails", "broker/internal/write/sender.go",
		"late := s.requiredBytes > 0 &&", "late := s.requiredBytes < 0 &&",
		test("./broker/internal/write", "TestProducerThatIsNoFasterOnTheLogGoesBack")},
	{"inline: objects of a round overlap", "broker/merge/internal/gather/object.go",
		"b.FileID <= after", "b.FileID < after", test("./broker/merge/internal/gather", "TestObjectsOfABacklogArePutAtOnce")},
	{"inline: a gathered key is forgotten at once", "ops/expire_gathered.go",
		"nowMs)-c.retentionMs", "nowMs)", test("./ops", "TestGatheredCommitIsAnsweredAgainUntilItIsForgotten")},
	{"inline: batches go into an object that may be deleted", "ops/merge_apply.go",
		"f.exists && f.State == store.FileDeleting", "!f.exists && f.State == store.FileDeleting",
		test("./ops", "TestObjectLosesItsBatchesBetweenTwoEntries")},
}
