package ops

import (
	"crypto/sha256"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// CreateTokenRequest adds a token to a user. The caller generates a random token and sends its SHA-256 hash; in Go,
// access.NewToken makes both.
type CreateTokenRequest struct {
	User      string `json:"user" maxlen:"256"`
	TokenID   string `json:"token_id" maxlen:"64" doc:"Name of the token, unique for the user."`
	Hash      Bytes  `json:"hash" doc:"SHA-256 of the token."`
	ExpiresAt int64  `json:"expires_at" min:"1" doc:"Unix ms, by the clock of the node that validates the token."`
}

// CreateTokenResponse has the error RESOURCE_NOT_FOUND if the user does not exist, DUPLICATE_RESOURCE if the token id is in use,
// and POLICY_VIOLATION if the user has too many tokens.
type CreateTokenResponse struct{ AccessChange }

// Validate requires a printable token id and a SHA-256 hash.
func (r *CreateTokenRequest) Validate(Limits) error {
	switch {
	case r.TokenID == "" || !isPrintable(r.TokenID):
		return invalid("token_id", "must be printable, and not empty")
	case len(r.Hash) != sha256.Size:
		return invalid("hash", "must have %d bytes", sha256.Size)
	}
	return nil
}

// withoutSecrets returns a copy of the request without the hash: see WithoutSecrets.
func (r *CreateTokenRequest) withoutSecrets() any {
	hidden := *r
	hidden.Hash = nil
	return &hidden
}

// Begin returns steps that log one entry, or none if nothing would change.
func (r *CreateTokenRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide appends the token to the user's row.
func (r *CreateTokenRequest) decide(tx *store.ReadTx, nowMs int64) (out decision[*CreateTokenResponse], err error) {
	u, exists, err := tx.User(r.User)
	u.Tokens = withRoomForToken(u.Tokens, nowMs)
	result := accessChanged()
	switch {
	case !exists:
		result = noSuchUser(r.User)
	case slices.ContainsFunc(u.Tokens, hasTokenID(r.TokenID)):
		result = accessRejected(DuplicateResource, "user %q already has a token %q", r.User, r.TokenID)
	case len(u.Tokens) >= maxTokensPerUser:
		result = accessRejected(PolicyViolation, "user %q has %d tokens, which is the limit: revoke one", r.User, maxTokensPerUser)
	default:
		u.Tokens = append(u.Tokens, store.Token{ID: r.TokenID, Hash: r.Hash, ExpiresAt: r.ExpiresAt})
		out.write = func(tx *store.WriteTx) error { return tx.PutUser(r.User, u) }
	}
	out.result = &CreateTokenResponse{result}
	return out, err
}

// withRoomForToken removes one expired token if the list is full. Other expired tokens stay, in case the clock is wrong.
func withRoomForToken(tokens []store.Token, nowMs int64) []store.Token {
	expired := slices.IndexFunc(tokens, func(t store.Token) bool { return t.ExpiresAt <= nowMs })
	if len(tokens) < maxTokensPerUser || expired < 0 {
		return tokens
	}
	return slices.Delete(tokens, expired, expired+1)
}

// hasTokenID returns a predicate that matches the token with the given id.
func hasTokenID(id string) func(store.Token) bool {
	return func(t store.Token) bool { return t.ID == id }
}
