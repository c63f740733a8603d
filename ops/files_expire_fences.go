package ops

import "github.com/cpnode/cpnode/store"

// ExpireFencesRequest removes expired fences. Whether a key is fenced depends on the clock alone.
type ExpireFencesRequest struct {
	MaxRows int64 `json:"max_rows" min:"0" doc:"Maximum rows to remove; 0 = no limit."`
}

// ExpireFencesResponse has the number of fences that were removed. Next is always empty: the oldest are removed first, so no
// cursor is needed.
type ExpireFencesResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*ExpireFencesRequest) Validate(Limits) error { return nil }

// Begin returns steps whose entries each remove at most s.ExpireRows fences.
func (r *ExpireFencesRequest) Begin(s Settings) Steps {
	return &expireSteps{
		capLeft: capOrUnlimited(r.MaxRows), rowsPerEntry: s.ExpireRows,
		command: func(asOfMs, rows int64) expiryCommand { return &dropFences{asOfMs: asOfMs, rows: rows} },
		respond: func(removed int64) any { return &ExpireFencesResponse{Removed: removed} },
	}
}

// dropFences is the log command of expire-fences.
type dropFences struct {
	asOfMs int64
	rows   int64
}

func (*dropFences) Op() string { return "expire-fences" }

func (c *dropFences) fields() []any { return []any{&c.asOfMs, &c.rows} }

// Apply removes at most c.rows expired fences, earliest deadline first.
func (c *dropFences) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return dropOldest(tx, nowMs, c.rows, c.scanExpired, tx.DropFence)
}

// scanExpired yields the keys whose fence has expired.
func (c *dropFences) scanExpired(tx *store.ReadTx, nowMs int64, yield func(string) bool) error {
	return tx.Fences(func(key string, untilMs int64) bool { return untilMs <= min(c.asOfMs, nowMs) && yield(key) })
}

// hasWork reports whether a fence has expired.
func (c *dropFences) hasWork(tx *store.ReadTx, nowMs int64) (bool, error) {
	return anyExpired(tx, nowMs, c.scanExpired)
}
