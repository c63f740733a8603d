package store

// SourceOffset tracks a group's offset in one partition at the source of a migration. It stays in the row when the
// group commits in this cluster. A row without one is encoded as earlier releases wrote it.
type SourceOffset struct {
	Tracked bool  // false in the zero value
	Copied  int64 // the source's offset that was last copied into the row; Absent if none was
	Seen    int64 // the source's offset when it was last read; Absent if it had none
	Ahead   bool  // the row was committed here, beyond the records that have been copied from the source
}

// appendSourceOffset encodes a tracked SourceOffset. Tracked itself is implied by the presence of these bytes.
func appendSourceOffset(b []byte, s *SourceOffset) []byte {
	return appendBool(appendInts(b, s.Copied, s.Seen), s.Ahead)
}

func readSourceOffset(r *rowReader) SourceOffset {
	return SourceOffset{Tracked: true, Copied: r.int(), Seen: r.int(), Ahead: r.byte() == 1}
}

// addTo adds the fields to a dumped row, if they are tracked.
func (s *SourceOffset) addTo(row values) {
	if s.Tracked {
		row["source"] = values{"copied": s.Copied, "seen": s.Seen, "ahead": s.Ahead}
	}
}
