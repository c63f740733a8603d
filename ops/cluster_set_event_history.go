package ops

import "github.com/cpnode/cpnode/store"

// SetEventHistory sets how many events the state keeps for watchers. It copies the leader's configuration into the state, so that
// all nodes drop the same events. Only nodes propose it. Its response is an EventHistory.
type SetEventHistory struct{ Events uint64 }

// EventHistory is how many events are kept.
type EventHistory struct{ Events uint64 }

// Validate requires at least one event.
func (r *SetEventHistory) Validate(Limits) error {
	if r.Events == 0 {
		return invalid("events", "must be > 0")
	}
	return nil
}

// Begin returns steps that log one entry, or none if the state already has this setting.
func (r *SetEventHistory) Begin(Settings) Steps {
	return &singleEntrySteps[EventHistory]{command: &setEventHistory{events: r.Events}}
}

// setEventHistory is the log command of set-event-history.
type setEventHistory struct{ events uint64 }

func (*setEventHistory) Op() string { return "set-event-history" }

func (c *setEventHistory) fields() []any { return []any{&c.events} }

// Apply stores the setting, but removes no event. Later entries that add events each remove a few of the excess.
func (c *setEventHistory) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide stores the setting if it differs from the current one.
func (c *setEventHistory) decide(tx *store.ReadTx, _ int64) (decision[EventHistory], error) {
	response := EventHistory{c.events}
	if tx.EventHistory() == c.events {
		return decision[EventHistory]{result: response}, nil
	}
	return decision[EventHistory]{response, func(tx *store.WriteTx) error {
		tx.SetEventHistory(c.events)
		return nil
	}}, nil
}
