package ops

import "github.com/cpnode/cpnode/store"

// SetAccessRequest sets whether authentication is required on all listeners of all nodes.
type SetAccessRequest struct {
	On bool `json:"on"`
}

// SetAccessResponse always has the error NONE.
type SetAccessResponse struct{ AccessChange }

// Validate accepts any request.
func (*SetAccessRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *SetAccessRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide stores the setting if it differs from the current one.
func (r *SetAccessRequest) decide(tx *store.ReadTx, _ int64) (out decision[*SetAccessResponse], err error) {
	before, err := tx.Access()
	out.result = &SetAccessResponse{accessChanged()}
	if before.On != r.On {
		out.write = func(tx *store.WriteTx) error {
			return tx.ChangeAccess(func(a *store.Access) { a.On = r.On })
		}
	}
	return out, err
}
