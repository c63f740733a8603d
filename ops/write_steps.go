package ops

import "github.com/cpnode/cpnode/store"

// decision is the effect that a command, or one item of it, would have on a given state: its result, and a function that writes it.
//
// A decision is computed by reading only, and usually twice. Steps.Next computes it on the leader, to avoid a log entry if
// nothing would change. Command.Apply computes it again on the state at the entry, and then writes. Since both use the same
// function, a command that lost a race returns what a read at that point would have returned.
type decision[A any] struct {
	result A
	write  func(*store.WriteTx) error // nil if the state does not change
}

// apply performs the write, if there is one, and returns the result.
func (c decision[A]) apply(tx *store.WriteTx) (A, error) {
	if c.write == nil {
		return c.result, nil
	}
	return c.result, c.write(tx)
}

// decidingCommand is a command whose whole effect is one decision.
type decidingCommand[A any] interface {
	Command
	decide(tx *store.ReadTx, nowMs int64) (decision[A], error)
}

// decideAndApply implements Command.Apply for a decidingCommand.
func decideAndApply[A any](cmd decidingCommand[A], tx *store.WriteTx, nowMs int64) (any, error) {
	d, err := cmd.decide(&tx.ReadTx, nowMs)
	if err != nil {
		return nil, err
	}
	return d.apply(tx)
}

// singleEntrySteps is the Steps of a write that needs one log entry, or none if it would not change the state.
type singleEntrySteps[A any] struct {
	command decidingCommand[A]
	guard   func(*store.ReadTx) error // optional; runs on the leader before decide, and may reject the request
	result  A
}

// Next returns the command if it would change the state. Otherwise the result of the decision is the response.
func (s *singleEntrySteps[A]) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	if s.guard != nil {
		if err := s.guard(tx); err != nil {
			return nil, err
		}
	}
	d, err := s.command.decide(tx, nowMs)
	if err != nil || d.write != nil {
		return s.command, err
	}
	s.result = d.result
	return nil, nil
}

func (s *singleEntrySteps[A]) Took(result any) bool {
	s.result = result.(A)
	return true
}

func (s *singleEntrySteps[A]) Answer() any { return s.result }

// perItemSteps is the Steps of a write that executes its items one after another, each with log entries of its own. R is the type
// of an item, and A the type of its result.
type perItemSteps[R, A any] struct {
	items   []R                            // those that are not finished yet
	guard   func(*store.ReadTx, []R) error // optional; may reject the request until its first item is finished
	begin   func(*R) Steps                 // returns the steps of one item
	respond func([]A) any                  // builds the response from the results of all items

	current Steps // the steps of items[0]; nil until it has been started
	results []A
}

// Next returns the next command of the first unfinished item. Items that need no entry are finished on the way.
func (s *perItemSteps[R, A]) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	if s.guard != nil && len(s.results) == 0 {
		if err := s.guard(tx, s.items); err != nil {
			return nil, err
		}
	}
	for len(s.items) > 0 {
		if s.current == nil {
			s.current = s.begin(&s.items[0])
		}
		if cmd, err := s.current.Next(tx, nowMs); cmd != nil || err != nil {
			return cmd, err
		}
		s.finishItem()
	}
	return nil, nil
}

// finishItem records the result of the current item and moves on to the next.
func (s *perItemSteps[R, A]) finishItem() {
	s.results = append(s.results, s.current.Answer().(A))
	s.items = s.items[1:]
	s.current = nil
}

// Took passes the result to the current item, and reports whether all items are finished.
func (s *perItemSteps[R, A]) Took(result any) bool {
	if s.current.Took(result) {
		s.finishItem()
	}
	return len(s.items) == 0
}

// nextWithoutRead implements continuer: it returns the current item's next command if that needs no read of the state, and otherwise
// nil, so that Run reads the state and calls Next. Between items current is nil, so a new item always starts with a read.
func (s *perItemSteps[R, A]) nextWithoutRead() Command {
	if next, ok := s.current.(continuer); ok {
		return next.nextWithoutRead()
	}
	return nil
}

func (s *perItemSteps[R, A]) Answer() any { return s.respond(orEmpty(s.results)) }

// sharedEntrySteps is the Steps of a write that packs several items into each log entry. An entry takes items until the sum of
// their weights, each at least 1, reaches the budget. R is the type of an item, and A the type of its result.
type sharedEntrySteps[R, A any] struct {
	items   []R // those that have no result yet
	budget  int64
	weigh   func(*R) int64
	decide  func(*store.ReadTx, *R, int64) (decision[A], error)
	command func([]R) Command
	respond func([]A) any

	results []A
}

// Next returns a command for the next group of items in which at least one changes the state. Groups that change nothing get
// their results from the read.
func (s *sharedEntrySteps[R, A]) Next(tx *store.ReadTx, nowMs int64) (Command, error) {
	for len(s.items) > 0 {
		n := s.nextEntrySize()
		results, changes, err := s.decideByReading(tx, s.items[:n], nowMs)
		if err != nil {
			return nil, err
		}
		if changes {
			return s.command(s.items[:n]), nil
		}
		s.Took(results)
	}
	return nil, nil
}

// nextEntrySize returns the number of items in the next entry. It is at least 1, so that an item above the budget still makes progress.
func (s *sharedEntrySteps[R, A]) nextEntrySize() int {
	count := 0
	weight := int64(0)
	for count < len(s.items) && (count == 0 || weight < s.budget) {
		weight += s.weigh(&s.items[count])
		count++
	}
	return count
}

// decideByReading returns the results of items if none of them would change the state. It stops at the first that would, because
// the decisions of the later ones may depend on that write.
func (s *sharedEntrySteps[R, A]) decideByReading(tx *store.ReadTx, items []R, nowMs int64) (results []A, changes bool, err error) {
	results = make([]A, len(items))
	for i := range items {
		d, err := s.decide(tx, &items[i], nowMs)
		if err != nil || d.write != nil {
			return nil, true, err
		}
		results[i] = d.result
	}
	return results, false, nil
}

// Took records the results of the items in one entry, and reports whether all items are finished.
func (s *sharedEntrySteps[R, A]) Took(result any) bool {
	results := result.([]A)
	s.results = append(s.results, results...)
	s.items = s.items[len(results):]
	return len(s.items) == 0
}

func (s *sharedEntrySteps[R, A]) Answer() any { return s.respond(orEmpty(s.results)) }

// applyItems decides and writes the items of one entry in order, so that each sees the writes of those before it. It returns
// their results as a []A.
func applyItems[R, A any](
	tx *store.WriteTx, items []R, nowMs int64, decide func(*store.ReadTx, *R, int64) (decision[A], error),
) (any, error) {
	return mapItems(items, func(item *R) (A, error) {
		d, err := decide(&tx.ReadTx, item, nowMs)
		if err != nil {
			return d.result, err
		}
		return d.apply(tx)
	})
}

// weightOne gives every item the weight of one row.
func weightOne[R any](*R) int64 { return 1 }

// textWeight returns the additional weight of a string that may be long. It bounds entries in bytes as well as in rows.
func textWeight(s string) int64 { return int64(len(s) / weightBytes) }

// weightBytes is the number of bytes that count as one row in the budget of an entry.
const weightBytes = 256

// orEmpty replaces a nil slice by an empty one. Lists in responses are never nil.
func orEmpty[A any](list []A) []A {
	if list == nil {
		return []A{}
	}
	return list
}

// each calls do for the items in order, and stops at the first error.
func each[T any](items []T, do func(T) error) error {
	for _, item := range items {
		if err := do(item); err != nil {
			return err
		}
	}
	return nil
}

// mapItems calls fn for the items in order and returns the results. It stops at the first error.
func mapItems[R, A any](items []R, fn func(*R) (A, error)) (results []A, err error) {
	results = make([]A, len(items))
	for i := 0; i < len(items) && err == nil; i++ {
		results[i], err = fn(&items[i])
	}
	return results, err
}

// rowCollector collects the rows of a scan, up to a limit. With a limit of 0 it only finds out whether there is any row.
type rowCollector[T any] struct {
	limit int64
	rows  []T
	more  bool // the scan found a row beyond the limit
}

// add collects row unless the limit is reached, and reports whether the scan should continue.
func (f *rowCollector[T]) add(row T) bool {
	if f.more = int64(len(f.rows)) >= f.limit; !f.more {
		f.rows = append(f.rows, row)
	}
	return !f.more
}
