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

// What a client that has yet to log in may take.
const (
	loginTime        = 10 * time.Second
	maxLoginBytes    = 8 << 10 // of one request
	maxLoginRequests = 8       // SCRAM takes five, with a version of ApiVersions that is not known
)

// login is who the client of a connection is. That is settled once: by SASL, or else by its first other request.
type login struct {
	guard        *access.Guard // nil: nobody is asked
	listener     net.Addr
	requiresSASL bool // by the listener's security protocol
	peer         access.Peer
	deadline     time.Time
	user         atomic.Pointer[access.Identity] // nil until it is settled
	begun        atomic.Bool                     // the client chose SASL, and cannot go on without

	// For the reader alone:
	exchange access.Exchange // while one goes on
	bare     bool            // its messages come without a request around them, after version 0 of the handshake
	failed   bool            // the connection ends with the answer
	requests int
}

// errNotLetIn ends a connection. The guard has logged why.
var errNotLetIn = errors.New("broker: authentication failed")

// meet learns what the connection says of its client.
func (c *connection) meet(ctx context.Context) error {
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
		c.login.peer.Asked, c.login.peer.Subject = true, ""
	}
	return nil
}

// owed says whether the client must log in before anything else.
func (l *login) owed() bool {
	return l.guard != nil && l.user.Load() == nil && (l.begun.Load() || l.guard.Asks(l.peer))
}

// decidable is false while a broker without disks does not know the cluster's users and ACLs. It then closes connections
// without an answer, so that clients go to another broker: they would take a refusal for final.
func (l *login) decidable() bool { return l.guard == nil || l.guard.Current() }

// holds says whether the connection may stay open.
func (l *login) holds() bool {
	if !l.decidable() {
		return false
	}
	if user := l.user.Load(); user != nil {
		return l.guard.Check(user) == nil
	}
	return !l.owed() || time.Now().Before(l.deadline)
}

// admit is who sends a request; nil where that does not matter.
func (l *login) admit(s *served) (*access.Identity, error) {
	switch user := l.user.Load(); {
	case !l.decidable():
		return nil, errNotLetIn
	case user != nil:
		return user, l.guard.Check(user)
	case l.guard == nil || s.needs.nothing:
		return nil, nil
	case l.begun.Load():
		return nil, strangef("unexpected %s request during SASL authentication", s.name)
	}
	user, err := l.guard.Unnamed(l.peer)
	l.user.Store(user)
	return user, err
}

// loginFrame reads a request of a client that owes a login. Such a one takes none of the memory that users wait for,
// and does not keep its place at a full port by sending slowly.
func (c *connection) loginFrame(in *bufio.Reader, size int64) ([]byte, error) {
	if c.login.requests++; size > maxLoginBytes || c.login.requests > maxLoginRequests {
		return nil, strangef("request too large for an unauthenticated client: configure SASL credentials")
	}
	frame := make([]byte, size)
	if err := c.fill(frame, in, nil); err != nil {
		return nil, err
	}
	c.took()
	return frame, nil
}

// saslHandshake begins a login. There is no second one on a connection: clients are told of no end of their session.
func (b *Broker) saslHandshake(_ context.Context, c *call, r *kmsg.SASLHandshakeRequest) *kmsg.SASLHandshakeResponse {
	response, l := kmsg.NewPtrSASLHandshakeResponse(), &c.conn.login
	if l.guard == nil || c.user != nil || l.begun.Swap(true) {
		response.ErrorCode, l.failed = kerr.IllegalSaslState.Code, true
		return response
	}
	exchange, err := l.guard.SASL(l.peer, r.Mechanism)
	if err != nil {
		response.ErrorCode, l.failed = kerr.UnsupportedSaslMechanism.Code, true
	}
	l.exchange, l.bare, response.SupportedMechanisms = exchange, r.Version == 0, l.peer.Mechanisms()
	return response
}

// saslAuthenticate takes one message of a login.
func (b *Broker) saslAuthenticate(ctx context.Context, c *call, r *kmsg.SASLAuthenticateRequest) *kmsg.SASLAuthenticateResponse {
	response, l := kmsg.NewPtrSASLAuthenticateResponse(), &c.conn.login
	var err error
	if l.exchange == nil {
		response.ErrorCode, response.ErrorMessage = kerr.IllegalSaslState.Code, new("authentication must start with SaslHandshake")
	} else if response.SASLAuthBytes, err = l.step(ctx, r.SASLAuthBytes); err != nil {
		response.ErrorCode, response.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(err.Error())
	}
	l.failed = response.ErrorCode != 0
	return response
}

func (l *login) step(ctx context.Context, message []byte) ([]byte, error) {
	ctx, cancel := context.WithDeadline(ctx, l.deadline) // a password may wait for its turn
	defer cancel()
	reply, user, err := l.exchange(ctx, message)
	if user != nil {
		l.exchange, l.bare = nil, false
		l.user.Store(user)
	}
	return reply, err
}

// bareMessage is a message of SASL that is sent with nothing but its size.
type bareMessage struct {
	kmsg.Response
	content []byte
}

// bareStep has no way to refuse but to end the connection.
func (l *login) bareStep(ctx context.Context, message []byte) (*answer, error) {
	reply, err := l.step(ctx, message)
	return &answer{response: now(&bareMessage{content: reply})}, err
}
