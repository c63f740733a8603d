package main

import "github.com/cpnode/cpnode/test/framework/mutation"

const (
	compactPass   = "broker/merge/internal/compact/pass.go"
	compactOutput = "broker/merge/internal/compact/output.go"
)

var randomLogs = test("./broker/merge/internal/compact", "TestRandomLogsAgreeWithAMap")

// compactionMutations are those of compaction.
var compactionMutations = []mutation.Row{
	{"compaction: a tombstone goes in its first pass", compactPass,
		"case r.Offset < p.ExpiredBelow:", "case r.Offset < p.EndOffset:", randomLogs},
	{"compaction: aborted records replace others", compactPass,
		"b.IsControl() || w.isAborted(b) {", "b.IsControl() {", randomLogs},
	{"compaction: an abort outlives its marker", "ops/compaction_commit.go",
		"max(state.AbortsFrom, min(b.EndOffset, p.Unread))", "0", randomLogs},
	{"compaction: a gap is not covered", compactOutput,
		"recordbatch.AppendGap(o.body, offset-o.covered)", "recordbatch.AppendGap(o.body, offset-o.covered-1)", randomLogs},
	{"compaction: spilled keys are not compared with the clean part", compactPass,
		"if err == nil && p.index.Spilled() {", "if err == nil && !p.index.Spilled() {", randomLogs},
	{"compaction: the first record of a spilled key stays", "broker/merge/internal/latest/index.go",
		"max(before.end, e.end)", "min(before.end, e.end)", randomLogs},
	{"compaction: scratch objects are trusted", "broker/merge/internal/latest/runs.go",
		"!= r.sums[r.read/blockItems] {", "== 0 {", test("./broker/merge/internal/compact", "TestDamagedScratchObjectsLoseNothing")},
	{"compaction: a cut row keeps its bytes", "store/compaction.go",
		"b.ByteOffset += size",
		"b.ByteOffset += 0",
		test("./broker/merge/internal/compact", "TestARowThatWasGatheredDuringThePassIsCut")},
	{"compaction: keys that could not be read are not indexed later", "ops/compaction_begin.go",
		"min(l.CleanEnd(), state.Unread)", "l.CleanEnd()", test("./broker/merge/internal/compact", "TestNoTombstoneOrMarkerGoesBehindWhatCannotBeRead")},
	{"compaction: the next worker is not told what was not read", compactPass,
		"p.unread = min(p.unread, r.from)", "", test("./broker/merge/internal/compact", "TestAPassThatIsTakenOverKnowsWhatWasNotRead")},
	{"compaction: a joined batch hides keys that were not read", "broker/merge/internal/compact/source.go",
		"b.end > from && !yield(b)", "b.base >= from && !yield(b)", test("./broker/merge/internal/compact", "TestAPassThatIsTakenOverKnowsWhatWasNotRead")},
	{"compaction: a batch spans two leader epochs", compactOutput,
		"epoch != o.epoch || f.verbatim", "f.verbatim", test("./broker/merge/internal/compact", "TestNoBatchSpansTheStartOfALeaderEpoch")},
	{"compaction: joined rows never expire", compactOutput,
		"max(f.firstTime, o.latestTime)", "max(f.maxTime, o.latestTime)", test("./broker/merge/internal/compact", "TestOldKeysExpireThoughRowsAreJoined")},
	{"compaction: a lost object causes a pass every hour", "broker/merge/internal/compact/retry.go",
		"if l.Retry {", "if l.Leased {", test("./broker/merge/internal/compact", "TestALostObjectIsTriedWithoutReadingItsPartition")},
}
