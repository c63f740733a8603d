package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// transactionPortMutations are those of the requests of transactional producers.
var transactionPortMutations = []mutation.Row{
	{"txn port: a connection does not learn the number by adding", "broker/transactions.go",
		"r.ProducerEpoch, added.Number)", "r.ProducerEpoch, 0)", test("./broker", "TestLateEndTxn")},
	{"txn port: a retry of EndTxn has the same number", "broker/end_txn.go",
		"r.ProducerEpoch, ended.Number)", "r.ProducerEpoch, 0)", test("./broker", "TestEndTxnAfterTheCoordinatorMovesBack")},
	{"txn port: a connection keeps the number of a transaction that it has ended", "broker/end_txn.go",
		"c.conn.transactions.forget(r.ProducerID)", "", test("./broker", "TestEndTxnAfterTheCoordinatorMovesBack")},
	{"txn port: a batch is bound although its partition was not added", "broker/produce_numbers.go",
		"if !t.partitions[batch.Log] {", "if false {", test("./broker", "TestAWaitingBatchStaysOut")},
	{"txn port: offsets are not bound to their transaction", "broker/txn_offset_commit.go",
		"t.ChecksNumber = true", "t.ChecksNumber = false", test("./broker", "TestWaitingOffsetsStayOut")},
	{"txn port: a batch with an outdated number is not written again", "broker/produce_numbers.go",
		"if r.Code == kerr.InvalidTxnState.Code ||", "if false ||", test("./broker", "TestAnOutdatedNumberIsCorrected")},
	{"txn port: the batch behind an outdated one is not written again", "broker/produce_numbers.go",
		" || r.Code == kerr.NotEnoughReplicas.Code", "", test("./broker", "TestABatchBehindACorrectedOne")},
	{"txn port: every batch of librdkafka is first in line", "broker/connection_producers.go",
		"batch.Sequence() != record.afterSent", "true", test("./broker", "TestLibrdkafkaDoesNotBeginAPartitionBehind")},
	{"txn port: a duplicate from an earlier transaction is acknowledged", "broker/produce_duplicates.go",
		"offset >= first", "first >= 0", test("./broker", "TestLibrdkafkaIsNotToldThatABatch")},
	{"txn port: a late request is written again", "broker/transaction_numbers.go",
		"&& number > provisional", "&& number >= provisional", test("./broker", "TestALateRequestIsNotCorrected")},
	{"txn port: require_stable is ignored", "broker/offset_fetch.go",
		"Pending: stable,", "Pending: false,", test("./broker", "TestOffsetsArePendingUntilTheEnd")},
	{"txn port: Produce needs no permission on the transactional ID", "broker/produce.go",
		"case !p.call.mayTransaction(*id):", "case false:", test("./broker", "TestPermissionsOnAnOpenTransaction")},
	{"txn port: sequences of version 2 begin anywhere", "broker/internal/write/commit.go",
		" && !b.AddsPartition", "", test("./broker", "TestSequencesOfTheSecondVersionBeginAtZero")},
	{"txn port: transactional IDs take no room in a commit", "broker/internal/write/limits.go",
		"2 + len(b.TransactionalID)/transactionalIDBytes", "2", test("./broker", "TestLongTransactionalIDs")},
	{"txn port: a refused producer unloads the group", "broker/group/commits.go",
		"a.Error != ops.None && a.Error != ops.NotCoordinator {", "false {", test("./broker", "TestTxnOffsetCommitChecksTheMember")},
	{"txn port: transactional offsets wait for other commits", "broker/group/commits.go",
		" || w.Transaction != nil {", " {", test("./broker/group", "TestTransactionalCommitIsSentAtOnce")},
}
