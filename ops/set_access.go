package ops

import "github.com/cpnode/cpnode/store"

// SetAccessRequest says whether every port of every node asks for a user.
type SetAccessRequest struct {
	On bool `json:"on"`
}

// SetAccessResponse is always NONE.
type SetAccessResponse struct{ AccessChange }

// Validate has nothing to check.
func (*SetAccessRequest) Validate(Limits) error { return nil }

// Begin logs one entry at most.
func (r *SetAccessRequest) Begin(Settings) Steps {
	return &once[*SetAccessResponse]{command: &setAccess{*r}}
}

// setAccess is the logged command.
type setAccess struct{ request SetAccessRequest }

func (*setAccess) Op() string { return "set-access" }

func (c *setAccess) fields() []any { return membersOf(&c.request) }

// Apply sets the switch.
func (c *setAccess) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *setAccess) decide(tx *store.ReadTx, _ int64) (out change[*SetAccessResponse], err error) {
	before, err := tx.Access()
	out.answer = &SetAccessResponse{accessChanged()}
	if before.On != c.request.On {
		out.write = func(tx *store.WriteTx) error {
			return tx.ChangeAccess(func(a *store.Access) { a.On = c.request.On })
		}
	}
	return out, err
}
