package access

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// OAuthBearer is the SASL mechanism that sends a token of the OAuth provider (RFC 7628). The message's host and port are
// ignored, so that clients behind a proxy work.
const OAuthBearer = "OAUTHBEARER"

// MaxOAuthMessageBytes bounds the client's message of OAuthBearer: a token, and extensions.
const MaxOAuthMessageBytes = oauth.MaxTokenBytes + 4<<10

// ErrUndecided is the result of a login whose token cannot be verified for now. The client should retry, perhaps elsewhere.
var ErrUndecided error = ops.Errorf(ops.NoLeader, "%v", oauth.ErrNoKeys)

// AcceptsOAuth reports whether the guard has an OAuth provider.
func (g *Guard) AcceptsOAuth() bool { return g.oauth != nil }

// Mechanisms are those of SASL that a client may use with this guard.
func (g *Guard) Mechanisms(peer Peer) []string {
	if g.oauth != nil && peer.Private && peer.enables(OAuthBearer) {
		return append(peer.mechanisms(), OAuthBearer)
	}
	return peer.mechanisms()
}

const reasonNoOAuth = "OAuth is not configured: set sasl.oauthbearer.expected.issuer and sasl.oauthbearer.expected.audience"

// oauthToken logs in whoever has a token of the provider. actAs is empty, or the name that the client claims.
func (g *Guard) oauthToken(ctx context.Context, peer Peer, token, actAs string) (*Identity, error) {
	began, id := time.Now(), peer.as(ByOAuth, "")
	switch {
	case !peer.Private:
		return g.conclude(ctx, began, id, reasonCleartext)
	case g.oauth == nil:
		return g.conclude(ctx, began, id, reasonNoOAuth)
	}
	grant, err := g.oauth.Verify(ctx, token)
	if rejection, ok := errors.AsType[*oauth.Rejection](err); ok {
		id.Name = g.oauth.ExpiredName(token)
		err = g.turnAway(&id, rejection.Reason, "found", cut(rejection.Found, 256))
		sleep.For(ctx, refusalTakes-time.Since(began))
		return nil, err
	}
	if err != nil {
		g.lines.Say(id.Port+err.Error(), func() {
			g.logger.Warn("client authentication is deferred", "address", id.address(), "port", id.Port, "reason", err)
		})
		return nil, ErrUndecided
	}
	id.Name, id.ExpiresAt = grant.Name, grant.Expires.UnixMilli()
	id.Groups = grant.Groups
	switch {
	case actAs != "" && actAs != id.Name:
		return g.conclude(ctx, began, id, reasonMalformed)
	case grant.Certificate != "" && grant.Certificate != peer.thumbprint:
		return g.conclude(ctx, began, id, "the token is bound to a client certificate that this connection did not present")
	}
	g.warnOfMissingGroupsClaim(&id, grant.OtherLists)
	g.warnOfUnknownGroups(&id)
	return g.conclude(ctx, began, id, g.checkTokenName(&id))
}

// The challenges that report a failure (RFC 7628). The client acknowledges one, and only then does the login fail.
const (
	invalidToken   = `{"status":"invalid_token"}`
	invalidRequest = `{"status":"invalid_request"}`
)

func (g *Guard) oauthBearer(peer Peer) Exchange {
	var rejected error
	return func(ctx context.Context, message []byte) ([]byte, *Identity, error) {
		if rejected != nil {
			return nil, nil, rejected
		}
		token, actAs, ok := parseOAuthMessage(message)
		if !ok {
			_, rejected = g.conclude(ctx, time.Now(), peer.as(ByOAuth, ""), reasonMalformed)
			return []byte(invalidRequest), nil, nil
		}
		id, err := g.oauthToken(ctx, peer, token, actAs)
		if ops.HasCode(err, ops.Unauthenticated) {
			rejected = err
			return []byte(invalidToken), nil, nil
		}
		return nil, id, err
	}
}

var (
	// gs2Header has no channel binding, and may name whom to act as.
	gs2Header     = regexp.MustCompile(`^[ny],(?:a=([^,]*))?,$`)
	saslNameCodes = strings.NewReplacer("=2C", ",", "=3D", "=")
)

// parseOAuthMessage reads the header and the key=value pairs, each ended by the byte 1, and one more such byte. Extensions
// are ignored, as in Kafka.
func parseOAuthMessage(message []byte) (token, actAs string, ok bool) {
	if len(message) > MaxOAuthMessageBytes {
		return "", "", false
	}
	text, ended := strings.CutSuffix(string(message), "\x01\x01")
	parts := strings.Split(text, "\x01")
	header := gs2Header.FindStringSubmatch(parts[0])
	if !ended || header == nil {
		return "", "", false
	}
	tokens := 0
	for _, pair := range parts[1:] {
		key, value, isPair := strings.Cut(pair, "=")
		if !isPair {
			return "", "", false
		}
		if key == "auth" {
			scheme, rest, _ := strings.Cut(value, " ")
			token, ok = strings.TrimSpace(rest), strings.EqualFold(scheme, "Bearer")
			tokens++
		}
	}
	return token, saslNameCodes.Replace(header[1]), ok && tokens == 1
}
