package ops

import "github.com/cpnode/cpnode/store"

// DeleteUserRequest removes a user with its password and tokens. Its ACLs are kept.
type DeleteUserRequest struct {
	Name string `json:"name" maxlen:"256"`
}

// DeleteUserResponse is RESOURCE_NOT_FOUND where there is no such user.
type DeleteUserResponse struct{ AccessChange }

// Validate has nothing to check beyond the fields' bounds.
func (*DeleteUserRequest) Validate(Limits) error { return nil }

// Begin logs one entry at most.
func (r *DeleteUserRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *DeleteUserRequest) decide(tx *store.ReadTx, _ int64) (out change[*DeleteUserResponse], err error) {
	name := r.Name
	if _, exists, err := tx.User(name); err != nil || !exists {
		out.answer = &DeleteUserResponse{noSuchUser(name)}
		return out, err
	}
	out.answer = &DeleteUserResponse{accessChanged()}
	out.write = func(tx *store.WriteTx) error { return tx.DropUser(name) }
	return out, nil
}
