package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// transactionMutations are those of transactions in the control plane.
var transactionMutations = []mutation.Row{
	{"txn: a fenced producer's batch is committed", "ops/commit_transactional.go",
		"return m, outcomeInvalidEpoch, nil", "return m, outcomeAccepted, nil", test("./ops", "TestNoBatchLandsBehindItsMarker")},
	{"txn: a late end takes the next transaction", "ops/transactions_end.go",
		"t.Open() && r.Number != t.Number:", "t.Open() && r.Number > t.Number:", test("./ops", "TestLateEndLeavesTheNextTransactionOpen")},
	{"txn: the last epoch is given out", "ops/transactions.go",
		"math.MaxInt16 - 1", "math.MaxInt16", test("./ops", "TestEpochOverflowGivesANewProducerID")},
	{"txn: batches go out beyond their list of aborts", "ops/batches_find.go",
		"endOf(len(a.Batches)-1) > cut {", "endOf(len(a.Batches)-1) > cut+1 {", test("./ops", "TestManyAbortsEndTheResponseEarly")},
	{"txn: the search misses a long abort", "store/transaction_aborts.go",
		"offset-1<<(class*classBits))", "offset+2-1<<(class*classBits))", test("./store", "TestAbortsAreThoseThatOverlap")},
	{"txn: clocks in doubt time a transaction out", "pruner/transactions.go",
		" && a.worker.KnowsAge(timeout)", "", test("./pruner", "TestTimeoutsAreMonotonicWhileClocksAreInDoubt")},
}
