package iceberg

import (
	"fmt"
	"strconv"

	"github.com/cpnode/cpnode/tables/internal/datafile"
)

// In format version 3, each commit reserves a range of row ids, and divides the range among its new manifests. The entry of a new data file
// has no first row id, and inherits the id from the manifest. Later manifests list the file with the id set explicitly.

// FormatVersion is a version of Iceberg's table format. A table's version never changes.
type FormatVersion int

// The versions that cpnode writes. V3 has row lineage, and deletion vectors in place of position delete files.
const (
	V2 FormatVersion = 2
	V3 FormatVersion = 3
)

// firstRowIDKey is the header key under which a manifest repeats its first row id, so that a lost manifest list can be rebuilt.
const firstRowIDKey = "cpnode.first-row-id"

// HasLineage reports whether the rows have ids, which every copy of a row must keep.
func (m *Metadata) HasLineage() bool { return m.FormatVersion >= V3 }

// NextRowID returns an id above all assigned ids. It is 0 in a table without lineage.
func (m *Metadata) NextRowID() int64 {
	if len(m.Snapshots) == 0 {
		return 0
	}
	return valueOf(m.Current().FirstRowID) + valueOf(m.Current().AddedRows)
}

// Lineage returns the lineage that the first row of a committed data file inherits, unless the file stores lineage.
func (e *Entry) Lineage() datafile.Lineage {
	return datafile.Lineage{RowID: valueOf(e.File.FirstRowID), SequenceNumber: e.SequenceNumber}
}

// valueOf dereferences an optional field, and returns 0 if the field is null.
func valueOf(optional *int64) int64 {
	if optional == nil {
		return 0
	}
	return *optional
}

// beginLineage gives a new snapshot an empty range of row ids, and a sequence number that the table has never used.
//
// Both normally continue from the base version. After a rewind or a restore, however, query engines may have seen versions later than the
// base. The later versions assigned numbers too, and their metadata may be lost. Both are then derived from the clock: the sequence number
// grows by one per millisecond and the row id by 2^20, which is faster than any table assigns them.
func (s *Snapshot) beginLineage(base *Table, c *Change) {
	const idBitsPerMs, maxMs = 20, 1 << 42 // maxMs leaves half of all ids available, whatever the clock shows
	first := max(base.NextRowID(), c.MinRowID)
	isRestored := c.IsClusterRestored // for a table without commits: the restore may have lost all commits
	if origin, hasCommits := OriginOf(base.Path); hasCommits {
		// A restored cluster has a new id, so this is the table's first commit since a restore.
		isRestored = origin.ClusterID != c.Origin.ClusterID
	}
	if c.Rewinds || isRestored {
		ms := min(c.Origin.Time.UnixMilli(), maxMs)
		first = max(first, ms<<idBitsPerMs)
		s.SequenceNumber = max(s.SequenceNumber, ms)
	}
	s.FirstRowID = &first
	s.AddedRows = new(int64(0))
}

// reserveRowIDs extends a new snapshot's range by the new files of a data manifest, and returns the manifest's first row id.
func (s *Snapshot) reserveRowIDs(entries []Entry) int64 {
	first := *s.FirstRowID + *s.AddedRows
	for i := range entries {
		if file := &entries[i].File; file.FirstRowID == nil {
			*s.AddedRows += file.Rows
		}
	}
	return first
}

// inheritRowIDs sets the first row ids of a manifest's new files, which follow each other from the first row id in the manifest's header.
// The result is the manifest's first row id, or nil if there is none.
func inheritRowIDs(header map[string][]byte, entries []Entry) (*int64, error) {
	text, hasLineage := header[firstRowIDKey]
	if !hasLineage {
		return nil, nil
	}
	first, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", firstRowIDKey, err)
	}
	next := first
	for i := range entries {
		if file := &entries[i].File; file.FirstRowID == nil {
			file.FirstRowID = new(next)
			next += file.Rows
		}
	}
	return &first, nil
}
