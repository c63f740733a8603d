package ops

import "github.com/cpnode/cpnode/store"

// SetAccessRequest sets whether authentication is required on all listeners of all nodes.
type SetAccessRequest struct {
	On bool `json:"on"`
}

// SetAccessResponse is always NONE.
type SetAccessResponse struct{ AccessChange }

// Validate has nothing to check.
func (*SetAccessRequest) Validate(Limits) error { return nil }

// Begin logs one entry at most.
func (r *SetAccessRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *SetAccessRequest) decide(tx *store.ReadTx, _ int64) (out change[*SetAccessResponse], err error) {
	before, err := tx.Access()
	out.answer = &SetAccessResponse{accessChanged()}
	if before.On != r.On {
		out.write = func(tx *store.WriteTx) error {
			return tx.ChangeAccess(func(a *store.Access) { a.On = r.On })
		}
	}
	return out, err
}
