package main

import "github.com/cpnode/cpnode/test/mutation"

// icebergMutations are those of the commit of a table, and of the mark below which its files are deleted.
var icebergMutations = []mutation.Row{
	{"table committed on an old version", "ops/tables_commit.go",
		"if t.Version != r.Version {", "if t.Version < r.Version {", test("./ops", "TestACommitMustContinueItsTable")},
	{"table gets offsets twice", "ops/tables_commit.go",
		"added.From >= offset.Next && ", "", test("./ops", "TestACommitMustContinueItsTable")},
	{"table skips offsets that the log has", "ops/tables_commit.go",
		" && added.From <= max(offset.Next, l.LogStartOffset)", "", test("./ops", "TestACommitMustContinueItsTable")},
	{"table passes an open transaction", "ops/tables_commit.go",
		"max(l.LastStableOffset(), l.LogStartOffset)", "l.HighWatermark", test("./ops", "TestACommitEndsAtTheLastStableOffset")},
	{"table drops rows within its retention", "ops/tables_commit.go",
		"r.DropsBefore > nowMs-retention", "r.DropsBefore > nowMs-retention+1", test("./ops", "TestOnlyRetentionLetsACommitDropRows")},
	{"table's mark moves with each commit", "ops/tables_commit.go",
		"if t.Mark.Version == 0 ||", "if t.Mark.Version >= 0 ||", test("./ops", "TestTheMarkOfATableMovesOnlyAfterASweep")},
	{"table rewinds to records that are gone", "ops/tables_commit.go",
		" && added.From >= wholeFrom", " && wholeFrom >= 0", test("./ops", "TestATableRewindsOnlyOverRecordsThatTheLogHas")},
	{"table's mark moves after the sweep of another", "ops/tables_sweep.go",
		" || t.Mark.Version != r.Version", "", test("./ops", "TestTheMarkOfATableMovesOnlyAfterASweep")},
	{"table leaves the trash before its time", "ops/tables_sweep.go",
		" || t.PurgeAt > nowMs", "", test("./ops", "TestADroppedTableGoesThroughTheTrash")},
	{"table's files above its mark are deleted", "tables/sweep.go",
		"origin.Version <= s.table.Mark.Version", "origin.Version <= s.table.Mark.Version+1",
		test("./tables", "TestTheLifeOfATable")},
}
