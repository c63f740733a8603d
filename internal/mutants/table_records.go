package main

import "github.com/cpnode/cpnode/internal/mutation"

// recordMutations are those of what keeps acknowledged records: checks at produce, retention, and orphans.
var recordMutations = []mutation.Row{
	{"records: bytes after the last record", "broker/internal/recordbatch/records.go",
		`if r.more() {`, `if r.more() && false {`, test("./broker/internal/recordbatch", "TestRecordsThatContradict")},
	{"records: offset deltas are believed", "broker/internal/recordbatch/records.go",
		`record.offsetDelta != int64(i)`, `record.offsetDelta < 0`, test("./broker/internal/recordbatch", "TestRecordsThatContradict")},
	{"records: no bound on the decompressed size", "broker/internal/recordbatch/reader.go",
		`> MaxRecordsBytes:`, `> 2*MaxRecordsBytes:`, test("./broker/internal/recordbatch", "TestMemoryDoesNotFollow")},
	{"records: large windows side by side", "broker/internal/recordbatch/decoders.go",
		`case window > ordinaryWindow:`, `case window > MaxWindowBytes/2:`, test("./broker/internal/recordbatch", "TestDecodersAreLimited")},
	{"records: deltas added to an append time", "broker/internal/recordbatch/records.go",
		`if appendTime {`, `if appendTime && false {`, test("./broker/internal/recordbatch", "TestEveryRecordHasTheAppendTime")},
	{"produce: the header's largest timestamp is believed", "broker/batch.go",
		`b.SetCreateTime(times.Max)`, `b.SetCreateTime(b.MaxTimestamp())`, test("./broker", "TestTheLargestTimestampIsTheRecords")},
	{"produce: a sequence of -1 passes the port", "broker/batch.go",
		`b.Sequence() < 0:`, `b.Sequence() < -1:`, test("./broker", "TestWhateverThePortAccepts")},
	{"produce: a batch is not checked alone", "broker/internal/write/writer.go",
		`if committable(b) != nil {`, `if committable(b) != nil && false {`, test("./broker/internal/write", "TestABatchThatWouldFailACommit")},
	{"produce: more batches than a commit takes", "broker/internal/write/limits.go",
		`min(objectBatches, l.Batches, `, `min(objectBatches, `, test("./broker", "TestWhateverThePortAccepts")},
	{"produce: acks=0 is never told", "broker/produce.go",
		`p.call.conn.close()`, `_ = p.call`, test("./broker", "TestAcks")},
	{"produce: a broker that is cut off keeps producers waiting", "broker/broker.go",
		`b.writer.Suspend()`, `b.writer.Resume()`, test("./broker", "TestProducersLeaveABrokerThatIsCutOff")},
	{"produce: a duplicate is not told the append time", "ops/commit_plan.go",
		`tx.Meta().FeatureLevel >= AppendTimeLevel`, `tx.Meta().FeatureLevel > AppendTimeLevel`, test("./broker", "TestARepeatedBatchIsTold")},
	{"output: cells are not escaped", "cmd/cpnode/output.go",
		`nameEach(row, printable)`, `row`, test("./cmd/cpnode", "TestPrinterEscapes")},
	{"retention.bytes taken for the most that stays", "pruner/retention.go",
		"atLeast.KeepAtLeast = true", "atLeast.KeepAtLeast = false", test("./pruner", "TestRetentionBytesIsTheLeastThatStays")},
	{"another cluster's objects taken for orphans", "purger/orphans.go",
		`case owner != "":`, `case owner == "none":`, test("./cmd/cpnode", "TestObjectsOfOtherClustersAreNoOrphans")},
	{"retention moves over a classic prefix", "ops/enforce_retention.go",
		"return l, true, prefix || knowsTiers(tx)", "return l, true, prefix && false || knowsTiers(tx)", test("./ops", "TestGoldenTraces")},
}
