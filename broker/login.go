package broker

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
)

// The limits for a client that has not logged in yet.
const (
	loginTime        = 10 * time.Second
	maxLoginBytes    = 8 << 10 // of one request, without an OAuth token
	maxLoginRequests = 8       // SCRAM takes five, with a version of ApiVersions that is not known
)

// login is the identity of a connection's client. Its principal is decided once: by SASL, or else by the first other request.
type login struct {
	guard        *access.Guard // nil: there is no authentication
	listener     net.Addr
	requiresSASL bool // by the listener's security protocol
	peer         access.Peer
	deadline     time.Time
	user         atomic.Pointer[access.Identity] // nil until it is settled
	begun        atomic.Bool                     // the client began SASL, and must complete it

	// For the reader alone:
	exchange  access.Exchange // nil outside a SASL exchange
	bare      bool            // SASL tokens come without a request header, after SaslHandshake version 0
	failed    bool            // the connection closes after the response
	undecided bool            // the connection closes without the response
	requests  int
	session   saslSession
}

// errAuthentication ends a connection. The guard has logged why.
var errAuthentication = errors.New("broker: authentication failed")

// identifyPeer completes the TLS handshake, and records the peer's address and certificate.
func (c *connection) identifyPeer(ctx context.Context) error {
	c.login.deadline = time.Now().Add(loginTime)
	var state *tls.ConnectionState
	if secure, ok := c.conn.(*tls.Conn); ok {
		ctx, cancel := context.WithDeadline(ctx, c.login.deadline)
		defer cancel()
		if err := secure.HandshakeContext(ctx); err != nil {
			return err
		}
		state = new(secure.ConnectionState())
	}
	c.login.peer = c.broker.config.Policy.Peer(access.PortKafka, c.login.listener, c.conn.RemoteAddr().String(), state)
	if c.login.requiresSASL { // as in Kafka, a certificate does not stand in for the login
		c.login.peer.Asked = true
		c.login.peer.Subject = ""
	}
	return nil
}

// isRequired reports whether the client must log in before any other request.
func (l *login) isRequired() bool {
	return l.guard != nil && l.user.Load() == nil && (l.begun.Load() || l.guard.Asks(l.peer))
}

// decidable is false while a broker without disks does not know the cluster's users and ACLs. It then closes connections
// without a response, so that clients go to another broker: they would treat an authentication error as fatal.
func (l *login) decidable() bool { return l.guard == nil || l.guard.Current() }

// isValid reports whether the connection may stay open.
func (l *login) isValid() bool {
	if !l.decidable() {
		return false
	}
	if user := l.user.Load(); user != nil {
		return l.guard.Check(user) == nil
	}
	return !l.isRequired() || time.Now().Before(l.deadline)
}

// admit returns the user who sends a request; nil if the request needs none.
func (l *login) admit(key kmsg.Key, s *apiEntry) (*access.Identity, error) {
	switch user := l.user.Load(); {
	case !l.decidable():
		return nil, errAuthentication
	case user != nil && !l.session.admits(key):
		return nil, protocolErrorf("the SASL session of %s has expired, and the client did not authenticate again", user.Principal())
	case user != nil:
		return user, l.guard.Check(user)
	case l.guard == nil || s.needs.beforeLogin:
		return nil, nil
	case l.begun.Load():
		return nil, protocolErrorf("unexpected %s request during SASL authentication", s.name)
	}
	user, err := l.guard.Unnamed(l.peer)
	l.user.Store(user)
	return user, err
}

// loginFrame reads a request of a client that must still log in. Such a client takes no memory from the pool, and cannot avoid
// eviction from a full listener by sending slowly.
func (c *connection) loginFrame(in *bufio.Reader, size int64) ([]byte, error) {
	limit := int64(maxLoginBytes)
	if c.login.session.mechanism == access.OAuthBearer {
		limit += access.MaxOAuthMessageBytes
	}
	if c.login.requests++; size > limit || c.login.requests > maxLoginRequests {
		return nil, protocolErrorf("request too large for an unauthenticated client: configure SASL credentials")
	}
	frame := make([]byte, size)
	if err := c.fill(frame, in, nil); err != nil {
		return nil, err
	}
	c.requestStarted()
	return frame, nil
}

// saslHandshake begins a login, or the re-authentication of a session that has a lifetime.
func (b *Broker) saslHandshake(_ context.Context, c *call, r *kmsg.SASLHandshakeRequest) *kmsg.SASLHandshakeResponse {
	response := kmsg.NewPtrSASLHandshakeResponse()
	l := &c.conn.login
	var err error
	switch {
	case c.user != nil && l.exchange == nil && l.session.mayRenew(r):
		l.exchange, err = l.guard.Reauthenticate(l.peer, r.Mechanism, c.user)
	case l.guard == nil || c.user != nil || l.begun.Swap(true):
		response.ErrorCode = kerr.IllegalSaslState.Code
		l.failed = true
		return response
	default:
		l.session = saslSession{mechanism: r.Mechanism, longest: b.config.MaxReauth}
		l.exchange, err = l.guard.SASL(l.peer, r.Mechanism)
	}
	if err != nil {
		response.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		l.failed = true
	}
	response.SupportedMechanisms = l.guard.Mechanisms(l.peer)
	l.bare = r.Version == 0
	return response
}

// saslAuthenticate takes one message of a login.
func (b *Broker) saslAuthenticate(ctx context.Context, c *call, r *kmsg.SASLAuthenticateRequest) *kmsg.SASLAuthenticateResponse {
	response := kmsg.NewPtrSASLAuthenticateResponse()
	l := &c.conn.login
	var err error
	if l.exchange == nil {
		response.ErrorCode = kerr.IllegalSaslState.Code
		response.ErrorMessage = new("authentication must start with SaslHandshake")
	} else if response.SASLAuthBytes, err = l.step(ctx, r.SASLAuthBytes); err != nil {
		response.ErrorCode = kerr.SaslAuthenticationFailed.Code
		response.ErrorMessage = new(err.Error())
	} else if l.exchange == nil {
		response.SessionLifetimeMillis = l.session.lifetimeMillis()
	}
	l.failed = response.ErrorCode != 0
	return response
}

func (l *login) step(ctx context.Context, message []byte) ([]byte, error) {
	deadline := l.deadline
	if l.user.Load() != nil { // a re-authentication
		deadline = time.Now().Add(loginTime)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline) // password checks may be queued
	defer cancel()
	reply, user, err := l.exchange(ctx, message)
	l.undecided = errors.Is(err, access.ErrUndecided) // clients would treat an authentication error as fatal
	if user != nil {
		l.exchange = nil
		l.bare = false
		l.session.begin(user)
		l.user.Store(user)
	}
	return reply, err
}

// bareMessage is a SASL token that is sent with only a size prefix.
type bareMessage struct {
	kmsg.Response
	content []byte
}

// bareStep handles a raw SASL token. It can report a failure only by closing the connection.
func (l *login) bareStep(ctx context.Context, message []byte) (*pendingResponse, error) {
	reply, err := l.step(ctx, message)
	return &pendingResponse{response: readyResponse(&bareMessage{content: reply})}, err
}
