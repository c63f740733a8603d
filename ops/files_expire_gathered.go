package ops

import "github.com/cpnode/cpnode/store"

// ExpireGatheredRequest removes the metadata of inline files that lost their last batch more than
// `forgotten.key.retention.ms` ago. The leader's gatherer calls it.
type ExpireGatheredRequest struct {
	MaxRows int64 `json:"max_rows" min:"0" doc:"Maximum files to expire; 0 = no limit."`
}

// ExpireGatheredResponse counts the files forgotten. Next is always empty: the oldest go first.
type ExpireGatheredResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate has nothing to add to the tags.
func (*ExpireGatheredRequest) Validate(Limits) error { return nil }

// Begin logs entries of s.ExpireRows files.
func (r *ExpireGatheredRequest) Begin(s Settings) Steps {
	return &expireSteps{
		left: budget(r.MaxRows), rows: s.ExpireRows,
		command: func(asOfMs, rows int64) expiring {
			return &dropGathered{asOfMs: asOfMs, retentionMs: s.ForgottenKeyRetentionMs, rows: rows}
		},
		respond: func(removed int64) any { return &ExpireGatheredResponse{Removed: removed} },
	}
}

// dropGathered is the logged command.
type dropGathered struct {
	asOfMs      int64
	retentionMs int64
	rows        int64
}

func (*dropGathered) Op() string { return "expire-gathered" }

func (c *dropGathered) fields() []any { return []any{&c.asOfMs, &c.retentionMs, &c.rows} }

// Apply forgets at most rows files, the first to be gathered first.
func (c *dropGathered) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return dropOldest(tx, nowMs, c.rows, c.past, tx.ForgetFile)
}

// past yields the files whose time is over.
func (c *dropGathered) past(tx *store.ReadTx, nowMs int64, yield func(*store.File) bool) error {
	return tx.GatheredFiles(min(c.asOfMs, nowMs)-c.retentionMs, yield)
}

func (c *dropGathered) finds(tx *store.ReadTx, nowMs int64) (bool, error) {
	return findsOldest(tx, nowMs, c.past)
}
