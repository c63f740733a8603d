package ops

import "github.com/cpnode/cpnode/store"

// SetClock sets the state's clock back to ClockMs. It does nothing unless the clock is ahead of that. No other entry can move the
// clock backwards. Rows that were stamped while a majority of the clocks was wrong keep their times. Only nodes propose it. Its
// response is a ClockSet.
type SetClock struct{ ClockMs int64 }

// ClockSet holds the state's clock before and after a SetClock, in Unix ms.
type ClockSet struct{ From, To int64 }

// Validate requires a positive time, because 0 is the clock of a state that has never been written to.
func (r *SetClock) Validate(Limits) error {
	if r.ClockMs <= 0 {
		return invalid("clock_ms", "must be > 0")
	}
	return nil
}

// Begin returns steps that log one entry, or none if the clock is not ahead.
func (r *SetClock) Begin(Settings) Steps {
	return &singleEntrySteps[ClockSet]{command: &setClock{clockMs: r.ClockMs}}
}

// setClock is the log command of set-clock.
type setClock struct{ clockMs int64 }

func (*setClock) Op() string { return "set-clock" }

func (c *setClock) fields() []any { return []any{&c.clockMs} }

// Apply sets the clock back. That does not count as a changed row, so the function Apply does not advance the clock again afterwards.
func (c *setClock) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide leaves a clock alone that is not ahead of the requested time.
func (c *setClock) decide(tx *store.ReadTx, _ int64) (decision[ClockSet], error) {
	present := tx.Meta().LastClockMs
	if present <= c.clockMs {
		return decision[ClockSet]{result: ClockSet{present, present}}, nil
	}
	return decision[ClockSet]{ClockSet{present, c.clockMs}, func(tx *store.WriteTx) error {
		tx.SetClockBack(c.clockMs)
		return nil
	}}, nil
}
