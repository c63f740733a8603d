package read

import (
	"context"
	"math"
	"slices"
)

// The timestamp of a row may be larger than that of any record in it: compaction or a new log start has removed the record, or
// the row is empty. The largest timestamp of the log may then be in any row, and the control plane cannot find it.

// maxCandidates bounds the rows that one lookup reads. It then returns the best record among them.
const maxCandidates = 16

// candidates is the state of a search for the largest timestamp.
type candidates struct {
	claimed int64   // by the row that is read next
	tried   []int64 // the last offsets of rows that were read
	pending bool    // the last of them did not have what it claimed
}

// checkCandidate ends the search after a row if that had the timestamp that it claimed.
func (s *search) checkCandidate(r row) {
	s.tried = append(s.tried, r.LastOffset)
	s.finished = (s.Offset >= 0 && s.Timestamp >= s.claimed) || len(s.tried) == maxCandidates
	s.pending = !s.finished
}

// beats reports whether a record has a larger timestamp than the best so far, or the same one earlier.
func (s *search) beats(offset, timestamp int64) bool {
	return s.Offset < 0 || timestamp > s.Timestamp || (timestamp == s.Timestamp && offset < s.Offset)
}

// nextCandidate moves a search to the unread row with the largest timestamp, or ends it if no row can beat its record. It
// scans the rows of this node's state, and reads no object.
func (r *Reader) nextCandidate(ctx context.Context, s *search) {
	c := &cursor{log: s.log, offset: s.logStart}
	found := false
	for more := true; more; {
		if ctx.Err() != nil {
			return
		}
		r.findStale(ctx, []*cursor{c}, rowLimits{rows: maxRowsPerPartition, bytes: math.MaxInt32, total: maxRowsPerPartition})
		if c.offset < c.logStart {
			c.offset = c.logStart
			continue
		}
		if c.code != 0 {
			s.end(c.code)
			return
		}
		for _, row := range c.rows {
			from := max(row.BaseOffset, c.logStart)
			if (!found || row.timestamp() > s.claimed) && s.beats(from, row.timestamp()) && !slices.Contains(s.tried, row.LastOffset) {
				found = true
				s.offset = from
				s.claimed = row.timestamp()
			}
			c.offset = row.LastOffset + 1
		}
		more = c.hasMore()
	}
	s.pending = false
	s.finished = !found
}
