package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// transactionReadMutations are those of what consumers see of transactions, and of merging their markers.
var transactionReadMutations = []mutation.Row{
	{"txn reads: no cut inside a row", "broker/internal/read/fetch.go",
		"case b.offset >= p.end():", "case false:", test(readPath, "TestReadCommittedEndsInsideARow")},
	{"txn reads: aborted list from the row's first offset", "broker/internal/read/find.go",
		"c.transactions = transactionsOf(found, withTransactions)",
		"c.transactions = transactionsOf(found, withTransactions)\n\tc.aborted = filter(c.aborted, func(a store.Abort) bool { return a.FirstOffset >= found.Batches[0].BaseOffset })",
		test(readPath, "TestAbortedListIsThatOfTheResponse")},
	{"txn reads: aborted list of the rows, not of the response", "broker/internal/read/isolation.go",
		"a.FirstOffset >= end ||", "end < 0 ||", test(readPath, "TestAbortedListIsThatOfTheResponse")},
	{"txn reads: a partition at its last stable offset stays active", "broker/internal/read/session.go",
		"case p.fetchOffset >= p.end():", "case p.fetchOffset >= p.highWatermark:", test(readPath, "TestPartitionAtTheLastStableOffsetCostsNoLook")},
	{"txn reads: a session keeps its partitions parked under a new isolation level", "broker/internal/read/fetch.go",
		"f.isolation = level\n\t\tf.session.each(f.session.activate)", "f.isolation = level",
		test(readPath, "TestIsolationLevelChangesWithinASession")},
	{"txn reads: a look-up finds an open transaction's record", "broker/internal/read/lookup.go",
		"if s.Offset >= s.limit {", "if false {", test(readPath, "TestLookupWithReadCommitted")},
	{"txn reads: without inline writes each marker gets an object", "broker/merge/internal/gather/gatherer.go",
		"room > 0 {", "room >= 0 {", test("./broker/merge/internal/gather", "TestMarkersWaitAMinuteAlsoWithoutInlineWrites")},
	{"txn reads: rows between markers miss a pass of merging", "broker/merge/levels.go",
		"deep > maxDepth &&", "false &&", test("./broker/merge", "TestTenTransactionsASecond")},
}
