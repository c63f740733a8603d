package ops

import "github.com/cpnode/cpnode/store"

// ExpireTransactionsRequest removes ids that have no open transaction and were last used before `idle_before`. A request
// scans at most 100,000; `next` is the cursor for the next request. The leader runs this every 10 minutes
// (`transactional.id.expiration.ms`).
type ExpireTransactionsRequest struct {
	IdleBefore int64  `json:"idle_before" doc:"Unix ms; ids that were last used before this time are expired."`
	After      string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
	MaxRows    int64  `json:"max_rows" min:"0" doc:"Maximum ids to remove; 0 = no limit."`
}

// ExpireTransactionsResponse has the number of ids that were removed. Next is the cursor for the next request, if a limit ended
// this one early.
type ExpireTransactionsResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*ExpireTransactionsRequest) Validate(Limits) error { return nil }

// Begin returns steps that scan the transactional ids, and remove at most s.ExpireRows idle ones in each entry.
func (r *ExpireTransactionsRequest) Begin(s Settings) Steps {
	return &sweepSteps[string]{
		next: r.After, rowsPerEntry: s.ExpireRows, capLeft: capOrUnlimited(r.MaxRows), scanLeft: s.Limits.AnswerRows,
		scan: func(tx *store.ReadTx, s *sweepSteps[string]) error {
			return tx.Transactions(s.next, func(id string, t *store.Transaction) bool {
				return s.visit(id) && (!isIdle(t, r.IdleBefore) || s.take(id))
			})
		},
		command: func(ids []string) Command { return &dropTransactions{r.IdleBefore, ids} },
		respond: func(removed int64, next string) any { return &ExpireTransactionsResponse{removed, next} },
	}
}

// isIdle reports whether a transactional id has no open transaction, and was last used before the given time.
func isIdle(t *store.Transaction, before int64) bool { return !t.Open() && t.UpdatedAt < before }

// dropTransactions is the log command of expire-transactions.
type dropTransactions struct {
	idleBefore int64
	ids        []string
}

func (*dropTransactions) Op() string { return "expire-transactions" }

func (c *dropTransactions) fields() []any { return []any{&c.idleBefore, &c.ids} }

// Apply removes the listed ids that are still idle. It checks each again, because it may have been used since the scan.
func (c *dropTransactions) Apply(tx *store.WriteTx, _ int64) (any, error) {
	removed := int64(0)
	err := each(c.ids, func(id string) error {
		t, ok, err := tx.Transaction(id)
		if err != nil || !ok || !isIdle(&t, c.idleBefore) {
			return err
		}
		removed++
		return tx.DropTransaction(id)
	})
	return removed, err
}
