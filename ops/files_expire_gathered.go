package ops

import "github.com/cpnode/cpnode/store"

// An inline file is gathered once its records have left the state, because they were flushed to an object or deleted. Its row stays
// for a while, so that a retry of its commit is still recognized.

// ExpireGatheredRequest removes the metadata of inline files that lost their last batch more than
// `forgotten.key.retention.ms` ago. The leader's gatherer calls it.
type ExpireGatheredRequest struct {
	MaxRows int64 `json:"max_rows" min:"0" doc:"Maximum files to expire; 0 = no limit."`
}

// ExpireGatheredResponse has the number of files that were removed. Next is always empty: the oldest are removed first, so no
// cursor is needed.
type ExpireGatheredResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*ExpireGatheredRequest) Validate(Limits) error { return nil }

// Begin returns steps whose entries each remove at most s.ExpireRows files.
func (r *ExpireGatheredRequest) Begin(s Settings) Steps {
	return &expireSteps{
		capLeft: capOrUnlimited(r.MaxRows), rowsPerEntry: s.ExpireRows,
		command: func(asOfMs, rows int64) expiryCommand {
			return &dropGathered{asOfMs: asOfMs, retentionMs: s.ForgottenKeyRetentionMs, rows: rows}
		},
		respond: func(removed int64) any { return &ExpireGatheredResponse{Removed: removed} },
	}
}

// dropGathered is the log command of expire-gathered.
type dropGathered struct {
	asOfMs      int64
	retentionMs int64
	rows        int64
}

func (*dropGathered) Op() string { return "expire-gathered" }

func (c *dropGathered) fields() []any { return []any{&c.asOfMs, &c.retentionMs, &c.rows} }

// Apply removes the rows of at most c.rows flushed inline files, oldest first.
func (c *dropGathered) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return dropOldest(tx, nowMs, c.rows, c.scanExpired, tx.ForgetFile)
}

// scanExpired yields the inline files that lost their last batch more than c.retentionMs ago.
func (c *dropGathered) scanExpired(tx *store.ReadTx, nowMs int64, yield func(*store.File) bool) error {
	return tx.GatheredFiles(min(c.asOfMs, nowMs)-c.retentionMs, yield)
}

// hasWork reports whether a flushed inline file is old enough to be removed.
func (c *dropGathered) hasWork(tx *store.ReadTx, nowMs int64) (bool, error) {
	return anyExpired(tx, nowMs, c.scanExpired)
}
