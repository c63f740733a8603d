package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// DeleteTokenRequest revokes a token.
type DeleteTokenRequest struct {
	User    string `json:"user" maxlen:"256"`
	TokenID string `json:"token_id" maxlen:"64"`
}

// DeleteTokenResponse has the error RESOURCE_NOT_FOUND if there is no such token.
type DeleteTokenResponse struct{ AccessChange }

// Validate returns nil, because the struct tags express all rules of the request.
func (*DeleteTokenRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *DeleteTokenRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide removes the token from the user's row. An unknown user is treated as one without tokens.
func (r *DeleteTokenRequest) decide(tx *store.ReadTx, _ int64) (out decision[*DeleteTokenResponse], err error) {
	u, _, err := tx.User(r.User)
	if !slices.ContainsFunc(u.Tokens, hasTokenID(r.TokenID)) {
		out.result = &DeleteTokenResponse{accessRejected(ResourceNotFound, "user %q has no token %q", r.User, r.TokenID)}
		return out, err
	}
	u.Tokens = slices.DeleteFunc(u.Tokens, hasTokenID(r.TokenID))
	out.result = &DeleteTokenResponse{accessChanged()}
	out.write = func(tx *store.WriteTx) error { return tx.PutUser(r.User, u) }
	return out, err
}
