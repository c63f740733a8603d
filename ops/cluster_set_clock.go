package ops

import "github.com/cpnode/cpnode/store"

// ClockLevel is the feature level from which on the state's clock can be set back.
const ClockLevel = 3

// SetClock sets the state's clock back to ClockMs, and does nothing where it is not ahead of
// that. Of all entries it is the only one that takes the clock back: what was stamped while a
// majority's clocks were wrong keeps its time. Only nodes propose it. Its answer is a ClockSet.
type SetClock struct{ ClockMs int64 }

// ClockSet is the state's clock before and after.
type ClockSet struct{ From, To int64 }

// Validate wants a time: 0 is the clock of a state that nothing was ever written to.
func (r *SetClock) Validate(Limits) error {
	if r.ClockMs <= 0 {
		return invalid("clock_ms", "must be > 0")
	}
	return nil
}

// Begin logs one entry, or none where the clock is not ahead.
func (r *SetClock) Begin(Settings) Steps {
	return &once[ClockSet]{command: &setClock{clockMs: r.ClockMs}}
}

// setClock is the logged command.
type setClock struct{ clockMs int64 }

func (*setClock) Op() string { return "set-clock" }

func (c *setClock) fields() []any { return []any{&c.clockMs} }

// Apply changes no row, so the clock of the entry moves nothing afterwards.
func (c *setClock) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *setClock) decide(tx *store.ReadTx, _ int64) (change[ClockSet], error) {
	present := tx.Meta().LastClockMs
	if present <= c.clockMs {
		return change[ClockSet]{answer: ClockSet{present, present}}, nil
	}
	return change[ClockSet]{ClockSet{present, c.clockMs}, func(tx *store.WriteTx) error {
		tx.SetClockBack(c.clockMs)
		return nil
	}}, nil
}
