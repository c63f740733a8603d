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

// CreateTokenResponse is RESOURCE_NOT_FOUND without the user, DUPLICATE_RESOURCE where the id is taken, and
// POLICY_VIOLATION where the user has too many tokens.
type CreateTokenResponse struct{ AccessChange }

// Validate wants an id that can be shown, and a hash.
func (r *CreateTokenRequest) Validate(Limits) error {
	switch {
	case r.TokenID == "" || !printable(r.TokenID):
		return invalid("token_id", "must be printable, and not empty")
	case len(r.Hash) != sha256.Size:
		return invalid("hash", "must have %d bytes", sha256.Size)
	}
	return nil
}

func (r *CreateTokenRequest) withoutSecrets() any {
	hidden := *r
	hidden.Hash = nil
	return &hidden
}

// Begin logs one entry at most.
func (r *CreateTokenRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *CreateTokenRequest) decide(tx *store.ReadTx, nowMs int64) (out change[*CreateTokenResponse], err error) {
	u, exists, err := tx.User(r.User)
	u.Tokens = withRoomForToken(u.Tokens, nowMs)
	answer := accessChanged()
	switch {
	case !exists:
		answer = noSuchUser(r.User)
	case slices.ContainsFunc(u.Tokens, ofTokenID(r.TokenID)):
		answer = accessRefused(DuplicateResource, "user %q already has a token %q", r.User, r.TokenID)
	case len(u.Tokens) >= maxTokensPerUser:
		answer = accessRefused(PolicyViolation, "user %q has %d tokens, which is the limit: revoke one", r.User, maxTokensPerUser)
	default:
		u.Tokens = append(u.Tokens, store.Token{ID: r.TokenID, Hash: r.Hash, ExpiresAt: r.ExpiresAt})
		out.write = func(tx *store.WriteTx) error { return tx.PutUser(r.User, u) }
	}
	out.answer = &CreateTokenResponse{answer}
	return out, err
}

// withRoomForToken drops one expired token from a full list. Others stay, in case the clock is wrong.
func withRoomForToken(tokens []store.Token, nowMs int64) []store.Token {
	expired := slices.IndexFunc(tokens, func(t store.Token) bool { return t.ExpiresAt <= nowMs })
	if len(tokens) < maxTokensPerUser || expired < 0 {
		return tokens
	}
	return slices.Delete(tokens, expired, expired+1)
}

func ofTokenID(id string) func(store.Token) bool {
	return func(t store.Token) bool { return t.ID == id }
}
