package convert

import (
	"reflect"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// Result describes the files that a round has stored. The files only become part of the table when the result is committed.
type Result struct {
	Schema *columns.Schema
	// Entries are the new data files.
	Entries            []iceberg.Entry
	Ranges             []ops.TableRange
	Undecoded, Keyless int64
	// Missed counts the missed rows in the new files. Ledger is the table's ledger after the round.
	Missed missed.Tally
	Ledger missed.Ledger
	// Failure is why some records were left for a later round, or nil.
	Failure error
	// ChangesRows means that a pass of a rewrite or a widening changes what a query returns for some row.
	ChangesRows bool
	// DefersRows means that a pass of a rewrite has left rows undecoded, because a column must widen first.
	DefersRows bool

	// listsAll means that an upsert table's round has searched the existing files, and lists each of them in kept or removed.
	listsAll      bool
	kept, removed []iceberg.Entry
	deletes       bool // the round deletes some rows
	truncation    *iceberg.Moment
}

// NeedsSnapshot reports whether the round needs a new snapshot. A round that only advances the table's offsets needs none.
func (r *Result) NeedsSnapshot(base *iceberg.Table) bool {
	changesRows := len(r.Entries) > 0 || r.deletes
	changesState := r.truncation != nil || !reflect.DeepEqual(r.Ledger, base.Missed)
	return changesRows || changesState
}

// Change returns the Iceberg change for the round. totals are the table's totals before the round.
func (r *Result) Change(base *iceberg.Table, totals store.TableTotals) *iceberg.Change {
	c := &iceberg.Change{Operation: iceberg.Append, Schema: r.Schema, Kept: base.Manifests, Open: r.Entries, Totals: totals}
	c.Missed = &r.Ledger
	c.Totals.Undecoded += r.Undecoded
	c.Totals.Keyless += r.Keyless
	// An upsert round lists all of the table's files anew, so the earlier manifests are dropped and the totals are recomputed.
	if r.listsAll {
		c.Kept = nil
		c.Open = slices.Concat(r.kept, r.Entries)
		c.Removed = r.removed
		c.Totals.Rows = 0
		c.Totals.Files = 0
		c.Totals.Bytes = 0
	}
	for i := range c.Open {
		c.Open[i].AddTo(&c.Totals, 1)
	}
	if r.deletes {
		c.Operation = iceberg.Overwrite
	}
	if r.truncation != nil {
		c.Tasks = new(base.Tasks)
		c.Tasks.Truncation = r.truncation
	}
	return c
}
