package access

import (
	"cmp"
	"context"
	"time"

	"github.com/cpnode/cpnode/access/oauth"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// refusalTakes is how long every failed login takes, whatever failed: guessing is slow, and the time tells nothing.
const refusalTakes = 300 * time.Millisecond

// Why a client is turned away. It hears the first two, which say nothing about any user.
const (
	reasonNoUser    = "authentication required: provide a user name and password, a token or a client certificate"
	reasonCleartext = "passwords and tokens are accepted only over TLS or loopback"

	reasonUnknownUser   = "the user does not exist or has no password"
	reasonWrongPassword = "wrong password"
)

// turnAway counts and logs a failed login, and is what the client hears. details are further attributes of the log line.
func (g *Guard) turnAway(id *Identity, why string, details ...any) error {
	g.refusals.WithLabelValues(cmp.Or(id.Port, PortHTTP), refusedLogin).Inc()
	g.recordFailedLogin(id, why)
	g.lines.Say(id.Port+id.address()+why, func() {
		attributes := []any{"name", cut(g.claimedName(id), 64), "address", id.address(), "port", id.Port, "reason", why}
		g.logger.Warn("client authentication failed", append(attributes, details...)...)
	})
	if why != reasonNoUser && why != reasonCleartext {
		why = "invalid or expired credentials"
	}
	return &ops.Error{Code: ops.Unauthenticated, Message: why}
}

// conclude ends a login: at once with the identity, or slowly with a refusal.
func (g *Guard) conclude(ctx context.Context, began time.Time, id Identity, whyNot string) (*Identity, error) {
	if whyNot == "" {
		g.recordLogin(&id)
		return &id, nil
	}
	err := g.turnAway(&id, whyNot)
	sleep.For(ctx, refusalTakes-time.Since(began))
	return nil, err
}

func (p *Peer) as(kind Kind, name string) Identity {
	return Identity{Kind: kind, Name: name, Port: p.Port, Host: p.Host, method: p.mechanism}
}

// Unnamed is the identity of a client that gives neither password nor token: its certificate's, or the anonymous one.
func (g *Guard) Unnamed(peer Peer) (*Identity, error) {
	id := peer.as(Anonymous, "")
	switch {
	case peer.Subject != "":
		id = peer.as(ByCertificate, peer.principalRules.Name(peer.Subject))
		if id.Name == "" {
			id.Name = peer.Subject
			return nil, g.turnAway(&id, "no rule in ssl.principal.mapping.rules maps the certificate's subject to a name")
		}
		g.recordLogin(&id)
	case g.Asks(peer):
		return nil, g.turnAway(&id, reasonNoUser)
	}
	return &id, nil
}

// Asks says whether Unnamed would refuse. It leaves no trace.
func (g *Guard) Asks(peer Peer) bool { return peer.Subject == "" && (peer.Asked || g.rules().On) }

// Password logs a user in who sent the password itself.
func (g *Guard) Password(ctx context.Context, peer Peer, name, password string) (*Identity, error) {
	began, id, u := time.Now(), peer.as(ByPassword, name), g.rules().users[name]
	var whyNot string
	switch {
	case !peer.Private:
		whyNot = reasonCleartext
	case CheckPassword(password) != nil:
		whyNot = "the password is empty or too long"
	case u == nil || len(u.Credentials) == 0:
		g.passwords.match(ctx, peer.Host, g.decoy(name, ops.ScramSHA256), password) // it waits its turn as a user does
		whyNot = reasonUnknownUser
	// Kafka's tools set one mechanism at a time, so the newest credential has the present password.
	case !g.passwords.match(ctx, peer.Host, &u.Credentials[len(u.Credentials)-1], password):
		whyNot = reasonWrongPassword
	default:
		id.Created, id.PasswordSet = u.Created, u.PasswordSet
	}
	return g.conclude(ctx, began, id, whyNot)
}

// TokenExpiry is when a token of the state expires; zero for an unknown one.
func (g *Guard) TokenExpiry(secret string) time.Time {
	if t, ok := g.rules().tokens[hashOf(secret)]; ok {
		return time.UnixMilli(t.expiresAt)
	}
	return time.Time{}
}

// Token logs in whoever has a token of the state or of the OAuth provider, or a session of this node.
func (g *Guard) Token(ctx context.Context, peer Peer, secret string) (*Identity, error) {
	if oauth.IsJWT(secret) {
		return g.oauthToken(ctx, peer, secret, "")
	}
	began, r, hash := time.Now(), g.rules(), hashOf(secret)
	id, known := g.sessions.find(hash, began)
	id.method = methodOfKind[ByToken]
	if known {
		id.method = methodSession
	}
	if t, ok := r.tokens[hash]; ok {
		id, known = Identity{Kind: ByToken, Name: t.user, Created: r.users[t.user].Created, TokenHash: hash}, true
	}
	id.Port, id.Host = peer.Port, peer.Host
	switch {
	case !peer.Private:
		return g.conclude(ctx, began, id, reasonCleartext)
	case !known:
		return g.conclude(ctx, began, id, "the token is unknown or revoked")
	}
	return g.conclude(ctx, began, id, r.lapsed(&id, time.Now))
}
