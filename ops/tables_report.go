package ops

import "github.com/cpnode/cpnode/store"

// ReportTableRequest records the `problem` of an Iceberg table, its `damage` or its `split`, as describe-table shows them.
type ReportTableRequest struct {
	TableID  store.TableID `json:"table_id"`
	IsDamage bool          `json:"is_damage" default:"false" doc:"The text lists files that are missing or corrupt."`
	Text     string        `json:"text" default:"" maxlen:"2048" doc:"Empty once the problem is resolved."`
	IsSplit  bool          `json:"is_split,omitzero" default:"false" doc:"The text lists fields whose values are split across several columns."`
}

// Validate accepts any request.
func (*ReportTableRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *ReportTableRequest) Begin(Settings) Steps { return stepsForRequest(r) }

func (r *ReportTableRequest) decide(tx *store.ReadTx, _ int64) (tableDecision, error) {
	t, exists, err := tx.Table(r.TableID)
	if err != nil || !exists {
		return rejectTableChange(ResourceNotFound, noSuchTable), err
	}
	text := &t.Problem
	switch {
	case r.IsDamage:
		text = &t.Damage
	case r.IsSplit:
		text = &t.Split
	}
	if *text == r.Text {
		return acceptTableChange(nil), nil
	}
	*text = r.Text
	return putTable(r.TableID, t), nil
}
