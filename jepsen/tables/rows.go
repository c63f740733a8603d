package tables

import (
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/test/tablerows"
)

// Findings. Package seeded looks for these words.
const (
	RowLost     = "a committed record has no row"
	RowTwice    = "a record has two rows"
	RowAborted  = "an aborted record has a row"
	RowUnknown  = "a row has no record"
	RowDiffers  = "a row differs from its record"
	FileGone    = "a file of a snapshot is gone"
	FalseDamage = "an intact table is reported as damaged"
	NotOwner    = "an unclaimed cluster has changed a table"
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

// compare demands that the rows are the consumed records below the table's offsets, each once.
func compare(rows []row, consumed map[position]content, offsets map[int32]int64, found report.Violations) {
	seen := map[position]bool{}
	for _, r := range rows {
		want, isCommitted := consumed[r.position]
		switch {
		case seen[r.position]:
			found.Add(RowTwice, "%s", r.position)
		case strings.HasPrefix(r.key, abortedPrefix):
			found.Add(RowAborted, "%s", r.position)
		case !isCommitted || r.offset >= offsets[r.partition]:
			found.Add(RowUnknown, "%s, and the table is at offset %d", r.position, offsets[r.partition])
		case r.content != want:
			found.Add(RowDiffers, "%s has key %q and value %.20q instead of %q and %.20q", r.position, r.key, r.value, want.key, want.value)
		}
		seen[r.position] = true
	}
	for at := range consumed {
		if at.offset < offsets[at.partition] && !seen[at] {
			found.Add(RowLost, "%s", at)
		}
	}
}
