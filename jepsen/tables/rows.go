package tables

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// Findings. Package seeded looks for these words.
const (
	RowLost       = "a committed record has no row"
	RowTwice      = "a record has two rows"
	RowAborted    = "an aborted record has a row"
	RowUnknown    = "a row has no record"
	RowDiffers    = "a row differs from its record"
	RowSuperseded = "a replaced or deleted row is back"
	RowErased     = "an erased row is back"
	ErasedInFile  = "a file still has an erased row"
	FileGone      = "a file of a snapshot is gone"
	FalseDamage   = "an intact table is reported as damaged"
	NotOwner      = "a read-only cluster has changed a table"
)

type position struct {
	partition int32
	offset    int64
}

func (p position) String() string {
	return fmt.Sprintf("partition %d, offset %d", p.partition, p.offset)
}

type content struct {
	key, value  string
	isTombstone bool
}

type row struct {
	position
	content
}

func rowOf(r tablerows.Row) row {
	kafka := r["_kafka"].(map[string]any)
	return row{
		position{kafka["partition"].(int32), kafka["offset"].(int64)},
		content{textOf(kafka["key"]), valueOf(r), kafka["tombstone"].(bool)},
	}
}

// textOf takes a binary column, for which the Parquet library returns a string or bytes.
func textOf(column any) string {
	if column == nil {
		return ""
	}
	return fmt.Sprintf("%s", column)
}

// expectation is what a version of a table must have.
type expectation struct {
	consumed map[position]content
	offsets  map[int32]int64
	// isUpsert leaves only the last record of each key, unless that is a tombstone.
	isUpsert bool
	markers  markers
	erased   int64 // the erasures that the version has served
}

// superseded returns the records that an upsert table has no row for. Each key has one partition.
func (e *expectation) superseded() func(position) bool {
	newest := map[string]int64{}
	for at, record := range e.consumed {
		if at.offset < e.offsets[at.partition] {
			newest[record.key] = max(newest[record.key], at.offset)
		}
	}
	return func(at position) bool {
		record := e.consumed[at]
		return e.isUpsert && (record.isTombstone || at.offset < newest[record.key])
	}
}

// compare demands that the rows are the consumed records below the table's offsets, each once.
func (e *expectation) compare(rows []row, found report.Violations) {
	isSuperseded := e.superseded()
	seen := map[position]bool{}
	for _, r := range rows {
		want, isCommitted := e.consumed[r.position]
		erasure := e.markers[markerOf(r.value)]
		switch {
		case seen[r.position]:
			found.Add(RowTwice, "%s", r.position)
		case strings.HasPrefix(r.key, abortedPrefix):
			found.Add(RowAborted, "%s", r.position)
		case !isCommitted || r.offset >= e.offsets[r.partition]:
			found.Add(RowUnknown, "%s, and the table is at offset %d", r.position, e.offsets[r.partition])
		case r.content != want:
			found.Add(RowDiffers, "%s has key %q and value %.60q instead of %q and %.60q", r.position, r.key, r.value, want.key, want.value)
		case isSuperseded(r.position):
			found.Add(RowSuperseded, "%s", r.position)
		case erasure != 0 && erasure <= e.erased:
			found.Add(RowErased, "%s", r.position)
		}
		seen[r.position] = true
	}
	for at, record := range e.consumed {
		mayLack := isSuperseded(at) || e.markers[markerOf(record.value)] != 0
		if at.offset < e.offsets[at.partition] && !seen[at] && !mayLack {
			found.Add(RowLost, "%s", at)
		}
	}
}
