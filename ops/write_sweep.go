package ops

import "github.com/cpnode/cpnode/store"

// sweep is the Steps of an operation that walks a table by reading, and logs only the rows that are to go. The result of
// its command is how many went.
type sweep[T any] struct {
	// walk goes on from s.next. It calls s.visit for each position, and s.take for each row there that is to go.
	walk    func(tx *store.ReadTx, s *sweep[T]) error
	command func([]T) Command
	respond func(removed int64, next string) any

	next string // the position to look at
	rows int64  // of an entry
	left int64  // of the client's cap
	look int    // positions that may still be looked at

	found   []T
	stopped bool // the walk has not reached the end
	removed int64
}

func (s *sweep[T]) full() bool { return int64(len(s.found)) >= min(max(s.rows, 1), s.left) }

// visit reports whether the walk may look at a position.
func (s *sweep[T]) visit(position string) bool {
	s.stopped = s.full() || s.look <= 0
	s.next = position
	s.look--
	return !s.stopped
}

// take reports whether the entry had room for a row.
func (s *sweep[T]) take(row T) bool {
	if s.stopped = s.full(); !s.stopped {
		s.found = append(s.found, row)
	}
	return !s.stopped
}

func (s *sweep[T]) Next(tx *store.ReadTx, _ int64) (Command, error) {
	s.found = nil
	s.stopped = false
	if err := s.walk(tx, s); err != nil || len(s.found) == 0 {
		return nil, err
	}
	return s.command(s.found), nil
}

func (s *sweep[T]) Took(result any) bool {
	removed := result.(int64)
	s.removed = s.removed + removed
	s.left = s.left - removed
	return !s.stopped || s.left <= 0 || s.look <= 0
}

func (s *sweep[T]) Answer() any {
	if !s.stopped {
		s.next = ""
	}
	return s.respond(s.removed, s.next)
}
