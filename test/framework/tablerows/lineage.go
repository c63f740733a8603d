package tablerows

import "fmt"

// The metadata columns that each row of a version 3 table has.
const (
	RowID       = "_row_id"
	LastUpdated = "_last_updated_sequence_number"
)

var lineageFields = []Field{{ID: 2147483540, Name: RowID}, {ID: 2147483539, Name: LastUpdated}}

// Lineage has the values of those columns.
type Lineage struct{ RowID, LastUpdated int64 }

// LineageOf takes a row of a version 3 table.
func LineageOf(row Row) Lineage { return Lineage{row[RowID].(int64), row[LastUpdated].(int64)} }

// inheritLineage fills in the lineage that a file does not store.
func (f *file) inheritLineage(row Row, position int64) {
	if row[RowID] == nil && f.firstRowID != nil {
		row[RowID] = *f.firstRowID + position
	}
	if row[LastUpdated] == nil {
		row[LastUpdated] = f.sequenceNumber
	}
}

// checkLineage verifies that the rows of a snapshot have distinct ids, and that neither an id nor a sequence number is from the future.
func (m *Metadata) checkLineage(s Snapshot, rows []Row) error {
	end := s.FirstRowID + s.AddedRows
	if end > m.NextRowID {
		return fmt.Errorf("a snapshot has reserved the row ids below %d, and next-row-id is %d", end, m.NextRowID)
	}
	seen := map[int64]bool{}
	for _, row := range rows {
		if row[RowID] == nil {
			return fmt.Errorf("a row has no id: %.200v", row)
		}
		lineage := LineageOf(row)
		switch {
		case seen[lineage.RowID]:
			return fmt.Errorf("two rows have the id %d", lineage.RowID)
		case lineage.RowID >= end || lineage.LastUpdated > s.SequenceNumber:
			return fmt.Errorf("a row has %+v in snapshot %d, whose ids are below %d", lineage, s.SequenceNumber, end)
		}
		seen[lineage.RowID] = true
	}
	return nil
}
