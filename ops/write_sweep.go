package ops

import "github.com/cpnode/cpnode/store"

// sweepSteps is the Steps of an operation that removes rare rows from a large table. The leader scans the table outside the log,
// and proposes only the rows that it finds, so the cost of Apply does not depend on the size of the table. The result of each
// command is the number of rows that it removed, as an int64.
type sweepSteps[T any] struct {
	// scan continues at s.next. It must call s.visit for each position, and s.take for each row there that should be removed, and
	// must stop when either returns false.
	scan    func(tx *store.ReadTx, s *sweepSteps[T]) error
	command func([]T) Command
	respond func(removed int64, next string) any

	next         string // the position at which the scan continues
	rowsPerEntry int64  // the maximum number of rows in one entry
	capLeft      int64  // rows that the client's limit still allows to remove
	scanLeft     int    // positions that the request may still scan

	found   []T   // the rows for the next entry
	stopped bool  // the scan stopped before the end of the table
	removed int64 // summed over all entries
}

// isEntryFull reports whether the next entry has as many rows as its own limit or the client's allows.
func (s *sweepSteps[T]) isEntryFull() bool {
	return int64(len(s.found)) >= min(max(s.rowsPerEntry, 1), s.capLeft)
}

// visit moves the cursor to a position, and reports whether the scan may examine it.
func (s *sweepSteps[T]) visit(position string) bool {
	s.stopped = s.isEntryFull() || s.scanLeft <= 0
	s.next = position
	s.scanLeft--
	return !s.stopped
}

// take adds a row to the next entry, and reports whether there was room for it.
func (s *sweepSteps[T]) take(row T) bool {
	if s.stopped = s.isEntryFull(); !s.stopped {
		s.found = append(s.found, row)
	}
	return !s.stopped
}

// Next scans until it has filled an entry or reached a limit, and returns a command if it found any row.
func (s *sweepSteps[T]) Next(tx *store.ReadTx, _ int64) (Command, error) {
	s.found = nil
	s.stopped = false
	if err := s.scan(tx, s); err != nil || len(s.found) == 0 {
		return nil, err
	}
	return s.command(s.found), nil
}

// Took ends the request at the end of the table, or when the client's limit or the scan limit is used up.
func (s *sweepSteps[T]) Took(result any) bool {
	removed := result.(int64)
	s.removed += removed
	s.capLeft -= removed
	return !s.stopped || s.capLeft <= 0 || s.scanLeft <= 0
}

// Answer returns the response, with an empty cursor if the scan reached the end of the table.
func (s *sweepSteps[T]) Answer() any {
	if !s.stopped {
		s.next = ""
	}
	return s.respond(s.removed, s.next)
}
