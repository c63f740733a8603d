package ops

import "github.com/cpnode/cpnode/store"

// ExpireFencesRequest removes expired fences. Whether a key is fenced depends on the clock alone.
type ExpireFencesRequest struct {
	MaxRows int64 `json:"max_rows" min:"0" doc:"Maximum rows to remove; 0 = no limit."`
}

// ExpireFencesResponse counts the fences removed. Next is always empty: the
// oldest go first.
type ExpireFencesResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate has nothing to add to the tags.
func (*ExpireFencesRequest) Validate(Limits) error { return nil }

// Begin logs entries of s.ExpireRows fences.
func (r *ExpireFencesRequest) Begin(s Settings) Steps {
	return &expireSteps{
		left: budget(r.MaxRows), rows: s.ExpireRows,
		command: func(asOfMs, rows int64) expiring { return &dropFences{asOfMs: asOfMs, rows: rows} },
		respond: func(removed int64) any { return &ExpireFencesResponse{Removed: removed} },
	}
}

// dropFences is the logged command.
type dropFences struct {
	asOfMs int64
	rows   int64
}

func (*dropFences) Op() string { return "expire-fences" }

func (c *dropFences) fields() []any { return []any{&c.asOfMs, &c.rows} }

// Apply removes at most rows fences, the first to end first.
func (c *dropFences) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return dropOldest(tx, nowMs, c.rows, c.past, tx.DropFence)
}

// past yields the keys whose fence no longer holds.
func (c *dropFences) past(tx *store.ReadTx, nowMs int64, yield func(string) bool) error {
	return tx.Fences(func(key string, untilMs int64) bool { return untilMs <= min(c.asOfMs, nowMs) && yield(key) })
}

func (c *dropFences) finds(tx *store.ReadTx, nowMs int64) (bool, error) {
	return findsOldest(tx, nowMs, c.past)
}
