package store

// SourceOffset is what a migration knows of a group's position in one partition at its source. It stays with the row when
// the group commits here. A row without one is encoded as earlier releases wrote it.
type SourceOffset struct {
	Tracked bool  // false in the zero value
	Copied  int64 // the source's offset that the row last took; Absent if it took none
	Seen    int64 // the source's offset when it was last read; Absent if it had none
	Ahead   bool  // the row was committed here, beyond the end of the copy
}

func appendSourceOffset(b []byte, s *SourceOffset) []byte {
	return appendBool(appendInts(b, s.Copied, s.Seen), s.Ahead)
}

func readSourceOffset(r *rowReader) SourceOffset {
	return SourceOffset{Tracked: true, Copied: r.int(), Seen: r.int(), Ahead: r.byte() == 1}
}

func (s *SourceOffset) addTo(row values) {
	if s.Tracked {
		row["source"] = values{"copied": s.Copied, "seen": s.Seen, "ahead": s.Ahead}
	}
}
