package main

import "github.com/cpnode/cpnode/test/framework/mutation"

// mergeMutations are those of merging.
var mergeMutations = []mutation.Row{
	{"merge: a damaged row is merged", "broker/merge/internal/rewrite/transfer.go",
		"one.Damage = one.Convert()", "_ = one.Convert()\none.Damage = nil", test("./broker/merge", "TestDamagedRowStaysAlone")},
	{"merge: the gatherer gives damage a new checksum", "internal/storeio/mergelayout/mergelayout.go",
		"if err == nil && r.HasAppendTime", "if r.HasAppendTime", test("./broker/merge/internal/gather", "TestDamagedInlineBatchIsGatheredAloneAndUnchanged")},
	{"merge: nobody takes over from a stuck broker", "broker/merge/sharing.go",
		"if now.Sub(t.since) < time.Duration(len(awaited))*each {", "if len(awaited) > 0 {", test("./broker/merge", "TestBrokersThatNeverMergeOnlyDelay")},
	{"merge ranges: nobody rescues a range", "broker/merge/ranges.go",
		"if s != c.ownRange {", "if s.of == 0 {", test("./broker/merge", "TestARangeWhoseBrokersNeverMergeIsRescued")},
	{"merge ranges: short retention is not spared", "broker/merge/job.go",
		"expiresTooSoon(p) || !r.worthCopying(level)", "!r.worthCopying(level)", test("./broker/merge", "TestMergingCopiesOnlyWhereItPays")},
	{"merge ranges: wide objects are read for each range", "ops/batches_merge_ranges.go",
		"	if wide {", "	if wide && err != nil {", test("./broker/merge", "TestWideObjectsAreStillReadOnce")},
	{"reclaim: deleted records are copied along", "broker/merge/reclaim_copy.go",
		"r.ErasedBelow <= r.BaseOffset {", "r.ErasedBelow >= 0 {", test("./broker/merge", "TestNoDeadByteOutstaysTheBound")},
	{"reclaim: a merged copy forgets its deleted records", "ops/batches_replace.go",
		"	if since != 0 {", "	if since < 0 {", test("./broker/merge", "TestNoDeadByteOutstaysTheBound")},
}
