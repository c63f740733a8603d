package ops

import (
	"math"

	"github.com/cpnode/cpnode/store"
)

// AdvanceTableMark moves the mark of a table, below which files may be deleted: see store.TableMark. Only the leader proposes it.
//
// Without Release it says that the files below the mark at Version are deleted. The table then gets a mark at its current version, or
// is removed if it was being purged. With Release it takes a table whose time is over out of the trash, and marks all its files.
type AdvanceTableMark struct {
	TableID store.TableID
	Version int64
	Release bool
	// Incomplete means that some of those files were spared, so that erased rows may still be in them.
	Incomplete bool `json:"incomplete,omitzero"`
}

// Validate accepts any update.
func (*AdvanceTableMark) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *AdvanceTableMark) Begin(Settings) Steps { return stepsForRequest(r) }

type advanceTableMark = requestCommand[AdvanceTableMark, *TableResult, *AdvanceTableMark]

func (r *AdvanceTableMark) decide(tx *store.ReadTx, nowMs int64) (tableDecision, error) {
	t, exists, err := tx.Table(r.TableID)
	if err != nil || !exists || t.Mark.Version != r.Version {
		return rejectTableChange(InvalidUpdateVersion, "the table's mark has a different version"), err
	}
	if r.Release && (t.PurgeAt == 0 || t.PurgeAt > nowMs || t.Purging()) {
		return rejectTableChange(InvalidRequest, "the table is not due to leave the trash"), nil
	}
	return acceptTableChange(func(tx *store.WriteTx) error {
		if !r.Release && !r.Incomplete {
			t.Purged = max(t.Purged, t.Mark.Erased)
		}
		switch {
		case r.Release:
			t.Mark = purgeMark(tx, nowMs)
		case t.Purging():
			return tx.RemoveTable(r.TableID)
		case t.Version > t.Mark.Version || t.Purged < t.Erased:
			t.Mark = markOf(tx, &t, nowMs)
		default:
			t.Mark = store.TableMark{}
		}
		return tx.PutTable(r.TableID, t)
	}), nil
}

// purgeMark returns the mark of a table that leaves the trash. The mark covers all files.
func purgeMark(tx *store.WriteTx, nowMs int64) store.TableMark {
	return markOf(tx, &store.Table{Version: math.MaxInt64}, nowMs)
}
