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
func (r *DeleteTokenRequest) Begin(Settings) Steps {
	return &once[*DeleteTokenResponse]{command: &deleteToken{*r}}
}

// deleteToken is the logged command.
type deleteToken struct{ request DeleteTokenRequest }

func (*deleteToken) Op() string { return "delete-token" }

func (c *deleteToken) fields() []any { return membersOf(&c.request) }

// Apply takes the token out of the user's row.
func (c *deleteToken) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *deleteToken) decide(tx *store.ReadTx, _ int64) (out change[*DeleteTokenResponse], err error) {
	r := &c.request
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
