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

// ExpireTransactionsResponse counts the ids removed. Next is where to go on when a bound left some unseen.
type ExpireTransactionsResponse struct {
	Removed int64  `json:"removed"`
	Next    string `json:"next"`
}

// Validate has nothing to add to the tags.
func (*ExpireTransactionsRequest) Validate(Limits) error { return nil }

// Begin logs entries of s.ExpireRows ids.
func (r *ExpireTransactionsRequest) Begin(s Settings) Steps {
	return &sweep[string]{
		next: r.After, rows: s.ExpireRows, left: budget(r.MaxRows), look: s.Limits.AnswerRows,
		walk: func(tx *store.ReadTx, s *sweep[string]) error {
			return tx.Transactions(s.next, func(id string, t *store.Transaction) bool {
				return s.visit(id) && (!idleSince(t, r.IdleBefore) || s.take(id))
			})
		},
		command: func(ids []string) Command { return &dropTransactions{r.IdleBefore, ids} },
		respond: func(removed int64, next string) any { return &ExpireTransactionsResponse{removed, next} },
	}
}

func idleSince(t *store.Transaction, before int64) bool { return !t.Open() && t.UpdatedAt < before }

// dropTransactions is the logged command.
type dropTransactions struct {
	idleBefore int64
	ids        []string
}

func (*dropTransactions) Op() string { return "expire-transactions" }

func (c *dropTransactions) fields() []any { return []any{&c.idleBefore, &c.ids} }

// Apply removes those of the command's ids that are still idle.
func (c *dropTransactions) Apply(tx *store.WriteTx, _ int64) (any, error) {
	removed := int64(0)
	err := each(c.ids, func(id string) error {
		t, ok, err := tx.Transaction(id)
		if err != nil || !ok || !idleSince(&t, c.idleBefore) {
			return err
		}
		removed++
		return tx.DropTransaction(id)
	})
	return removed, err
}
