package access

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/xdg-go/scram"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plain is the SASL mechanism that sends the password itself.
const Plain = "PLAIN"

// mechanisms are those of SASL that a client may use on its connection with a password. See also Guard.Mechanisms.
func (p *Peer) mechanisms() []string {
	mechanisms := []string{ops.ScramSHA256, ops.ScramSHA512}
	if p.Private {
		mechanisms = slices.Insert(mechanisms, 0, Plain)
	}
	return slices.DeleteFunc(mechanisms, func(mechanism string) bool { return !p.enables(mechanism) })
}

func (p *Peer) enables(mechanism string) bool {
	return p.enabled == "" || slices.Contains(strings.Split(p.enabled, ","), mechanism)
}

// Exchange is one login by SASL. Each call takes a message of the client and returns the answer; the last also
// returns the identity. As in Kafka, that outlasts a change of the password.
type Exchange func(ctx context.Context, message []byte) (answer []byte, id *Identity, err error)

// SASL begins a login. It refuses a mechanism that is not among the peer's.
func (g *Guard) SASL(peer Peer, mechanism string) (Exchange, error) {
	peer.mechanism = cut(mechanism, 32)
	id := peer.as(ByPassword, "")
	switch {
	case !peer.enables(mechanism):
		return nil, g.turnAway(&id, "the SASL mechanism is not in sasl.enabled.mechanisms")
	case hashes[mechanism] != nil:
		return g.scram(id, mechanism)
	case mechanism == OAuthBearer && g.oauth == nil:
		return nil, g.turnAway(&id, reasonNoOAuth)
	case mechanism != Plain && mechanism != OAuthBearer:
		return nil, g.turnAway(&id, "the SASL mechanism must be one of "+strings.Join(g.Mechanisms(peer), ", "))
	case !peer.Private:
		return nil, g.turnAway(&id, reasonCleartext)
	case mechanism == OAuthBearer:
		return g.oauthBearer(peer), nil
	}
	return func(ctx context.Context, message []byte) ([]byte, *Identity, error) {
		id, err := g.plain(ctx, peer, string(message))
		return nil, id, err
	}, nil
}

// Reauthenticate is SASL for a client that has logged in as user. It fails for any other principal.
func (g *Guard) Reauthenticate(peer Peer, mechanism string, user *Identity) (Exchange, error) {
	exchange, err := g.SASL(peer, mechanism)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, message []byte) ([]byte, *Identity, error) {
		answer, id, err := exchange(ctx, message)
		if id != nil && id.Principal() != user.Principal() {
			return nil, nil, g.turnAway(id, "a re-authentication must not change the principal", "previous", cut(user.Name, 64))
		}
		return answer, id, err
	}, nil
}

const reasonMalformed = "the SASL message is malformed, or requests authorization as another user"

// plain takes RFC 4616's message: whom to act as, the name and the password.
func (g *Guard) plain(ctx context.Context, peer Peer, message string) (*Identity, error) {
	parts := strings.SplitN(message, "\x00", 3)
	if len(parts) != 3 || parts[0] != "" && parts[0] != parts[1] {
		return g.conclude(ctx, time.Now(), peer.as(ByPassword, ""), reasonMalformed)
	}
	id, err := g.Password(ctx, peer, parts[1], parts[2])
	if err == nil {
		id.PasswordSet = 0
	}
	return id, err
}

func (g *Guard) scram(id Identity, mechanism string) (Exchange, error) {
	var found store.User
	server, err := hashes[mechanism].NewServer(func(name string) (scram.StoredCredentials, error) {
		var c *store.Credential
		c, found = g.credential(name, mechanism)
		id.Name, id.Created = name, found.Created
		return scram.StoredCredentials{Salt: string(c.Salt), Iters: int(c.Iterations), StoredKey: c.StoredKey, ServerKey: c.ServerKey}, nil
	})
	if err != nil {
		return nil, err
	}
	talk := server.NewConversation()
	return func(ctx context.Context, message []byte) ([]byte, *Identity, error) {
		began := time.Now()
		answer, err := talk.Step(string(message))
		if err == nil && !talk.Done() {
			return []byte(answer), nil, nil
		}
		who, err := g.conclude(ctx, began, id, scramFault(talk, answer, found.Created != 0))
		if err != nil {
			return nil, nil, err
		}
		return []byte(answer), who, nil
	}, nil
}

// scramFault is why a conversation that has ended proves nothing, empty where it does.
func scramFault(talk *scram.ServerConversation, answer string, userExists bool) string {
	switch {
	case talk.Username() == "" || talk.AuthzID() != "" && talk.AuthzID() != talk.Username():
		return reasonMalformed
	case !userExists:
		return reasonUnknownUser + " for this mechanism"
	case talk.Valid():
		return ""
	case answer == scram.ErrInvalidProof:
		return reasonWrongPassword
	}
	return "the final SCRAM message is malformed; librdkafka before 2.6.1 sends a wrong nonce: upgrade it, or use PLAIN over TLS"
}

// credential is a user's for a mechanism, or a decoy and the zero user.
func (g *Guard) credential(name, mechanism string) (*store.Credential, store.User) {
	decoy := g.decoy(name, mechanism)
	if u := g.rules().users[name]; u != nil {
		for i := range u.Credentials {
			if u.Credentials[i].Mechanism == mechanism {
				return &u.Credentials[i], *u
			}
		}
	}
	return decoy, store.User{}
}

// decoy is a credential that no password fits. Its salt stays the same, on every node, as a user's would.
// Anybody is shown it, so it must come of no password.
func (g *Guard) decoy(name, mechanism string) *store.Credential {
	return &store.Credential{Mechanism: mechanism, Iterations: ops.MinIterations, Salt: saltOf(mac(scram.SHA256, g.rules().DecoyKey, mechanism+name))}
}
