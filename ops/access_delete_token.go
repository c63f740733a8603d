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

// DeleteTokenResponse is RESOURCE_NOT_FOUND where there is no such token.
type DeleteTokenResponse struct{ AccessChange }

// Validate has nothing to check beyond the fields' bounds.
func (*DeleteTokenRequest) Validate(Limits) error { return nil }

// Begin logs one entry at most.
func (r *DeleteTokenRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *DeleteTokenRequest) decide(tx *store.ReadTx, _ int64) (out change[*DeleteTokenResponse], err error) {
	u, _, err := tx.User(r.User)
	if !slices.ContainsFunc(u.Tokens, ofTokenID(r.TokenID)) {
		out.answer = &DeleteTokenResponse{accessRefused(ResourceNotFound, "user %q has no token %q", r.User, r.TokenID)}
		return out, err
	}
	u.Tokens = slices.DeleteFunc(u.Tokens, ofTokenID(r.TokenID))
	out.answer = &DeleteTokenResponse{accessChanged()}
	out.write = func(tx *store.WriteTx) error { return tx.PutUser(r.User, u) }
	return out, err
}
