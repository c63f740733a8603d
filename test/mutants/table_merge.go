package main

import "github.com/cpnode/cpnode/test/mutation"

// mergeMutations are those of merging.
var mergeMutations = []mutation.Row{
	{"merge: a damaged row is merged", "broker/merge/transfer.go",
		"one.damage = recordbatch.CheckRow(one.content, one.Offsets)", "one.damage = nil", test("./broker/merge", "TestDamagedRowStaysAlone")},
	{"merge: the gatherer gives damage a new checksum", "broker/merge/gathering.go",
		"if failure == nil && b.TimestampType", "if b.TimestampType", test("./broker/merge", "TestDamagedInlineBatchIsGatheredAloneAndUnchanged")},
	{"merge: nobody takes over from a stuck broker", "broker/merge/sharing.go",
		"if now.Sub(t.since) < time.Duration(len(awaited))*each {", "if len(awaited) > 0 {", test("./broker/merge", "TestBrokersThatNeverMergeOnlyDelay")},
}
