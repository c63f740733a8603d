package main

import (
	"github.com/cpnode/cpnode/jepsen/tables"
	"github.com/cpnode/cpnode/test/framework/mutation"
	"github.com/cpnode/cpnode/test/framework/overlay"
)

var tableBugs = []mutation.Row{
	{"tables: commit without its condition", "ops/tables_commit.go", "if t.Version != r.Version {", "if t.Version < r.Version {",
		withoutOffsetCheck(workload("tables", "stalled-round", tables.RowLost))},
	{"tables: merge without its condition", "ops/tables_commit.go", "if t.Version != r.Version {", "if t.Version < r.Version {",
		workload("tables", "stalled-pass", tables.RowLost)},
	{"tables: aborted record", "tables/internal/convert/batch.go",
		"b.OfTransaction() && slices", "b.IsControl() && slices",
		workload("tables", "calm", tables.RowAborted)},
	{"tables: delete lost in a merge", "tables/internal/maintain/merge.go",
		"folder.ReadDeletes(ctx, &d.Entry)", "folder.ReadDeletes(ctx, &iceberg.Entry{})",
		workload("upserts", "calm", tables.RowSuperseded)},
	{"tables: erased row comes back", "tables/follower_erase.go",
		"p.Offset < min(p.EndOffset, e.Ends[p.Partition])", "false", withoutHaste(workload("tables", "erase", tables.RowErased))},
	{"tables: erased row stays in a snapshot", "ops/tables_sweep.go",
		"max(t.Purged, t.Mark.Erased)", "t.Erased", workload("tables", "erase", tables.ErasedInFile)},
	{"tables: file deleted within the window", "tables/sweeper.go",
		"t.Mark.At >= horizon.Before || t.Mark.Index > horizon.Floor", "horizon.Floor == 0",
		workload("tables", "restore-earlier", tables.FileGone)},
	{"tables: file deleted above the floor", "server/tables.go",
		"	horizon.Floor = lineage.Floor\n", "", withoutSoleWriterCheck(workload("tables", "restore-stale", tables.FileGone))},
	{"tables: file of a held backup deleted", "server/tables.go",
		"holds.Limit(horizon.Before,", "holds[:0].Limit(horizon.Before,", workload("tables", "restore-backup", tables.FileGone)},
	{"tables: a split is committed", "tables/follower_splits.go",
		"	case t.HasLevel13:\n		return joins", "	case t.HasLevel13:\n		return nil",
		simulatedTables("widening", "a split is committed")},
	{"tables: retention passes a waiting table", "ops/tables_waits.go",
		"w.isLimited && nowMs >= timeAfter(max(appendedAt, w.enabledAt), tableWaitMs)",
		"nowMs >= timeAfter(max(appendedAt, w.enabledAt), tableWaitMs/86_400)", // a day is a second
		simulatedTables("widening,retention", "a table has missed records")},
	{"tables v3: a vector loses an earlier delete", "tables/internal/datafile/vector.go",
		"	return &Positions{words: bitmap.ToDense(), count: count}, nil",
		"	bitmap.Remove(bitmap.Minimum())\n	return &Positions{words: bitmap.ToDense(), count: count - 1}, nil",
		simulatedV3("upserts", "a replaced or deleted row is back")},
	{"tables v3: a merge assigns new row ids", "tables/internal/maintain/merge.go",
		"p.Table.HasLineage()", "false", simulatedV3("upserts", "an unchanged row has lost its lineage")},
	{"tables v3: a restored table assigns row ids again", "tables/internal/iceberg/lineage.go",
		"c.Rewinds || isRestored", "c.Rewinds && isRestored",
		simulatedV3("tables,restore", "a row id is assigned twice|an unchanged row has lost its lineage")},
}

// simulatedV3 finds a bug with the simulator's seeds that have version 3 tables and these features.
func simulatedV3(features, says string) tool { return simulatedTables("iceberg-v3,"+features, says) }

// simulatedTables finds a bug with the simulator's seeds that have these features.
func simulatedTables(features, says string) tool {
	return tool{simulator, []string{"--brokers", "--with", features, "--seed", "1", "--for", "10m", "--tries", "0"}, says}
}

// withoutOffsetCheck accepts a commit whose ranges begin below the table's offsets.
func withoutOffsetCheck(by tool) mutation.Catcher {
	return also{overlay.Change{File: "ops/tables_commit.go", Old: "added.From >= offset.Next && ", New: ""}, by}
}

// withoutSoleWriterCheck lets the leader delete the files of tables while it cannot write to the archive.
func withoutSoleWriterCheck(by tool) mutation.Catcher {
	return also{overlay.Change{File: "server/tables.go", Old: "s.archiver.CheckSoleWriter(ctx)", New: "nil"}, by}
}

// withoutHaste keeps an erasure from making a round due, which would take the earlier records first all the same.
func withoutHaste(by tool) mutation.Catcher {
	return also{overlay.Change{File: "tables/follower_schedule.go", Old: "v.backlog.Since.UnixMilli() <= v.ErasureAt", New: "false"}, by}
}
