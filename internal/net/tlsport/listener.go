// Package tlsport puts TLS before a port for clients, and says why a client did not get through.
package tlsport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/net/keyfiles"
)

const (
	handshakeTimeout = 10 * time.Second
	// A client that was refused may send so much more, for so long.
	lingerBytes = 1 << 20
	lingerTime  = 500 * time.Millisecond
)

// Config says how a port shakes hands.
type Config struct {
	Keys       *keyfiles.Watched[*keyfiles.TLS]
	ClientAuth tls.ClientAuthType
	Protocols  []string // offered by ALPN
	Policy     Policy
	Refusals   *Refusals
	// Preface, unless empty, is five bytes that begin another protocol, which secures itself. Its client must wait for a reply.
	// Such a connection is handed out as it is, and reads them again.
	Preface string
}

// current resumes no sessions, so that each client is checked against the authorities of now.
func (c *Config) current(*tls.ClientHelloInfo) (*tls.Config, error) {
	keys := c.Keys.Current()
	config := &tls.Config{
		Certificates: keys.Certificates, ClientCAs: keys.Pool, ClientAuth: c.ClientAuth, NextProtos: c.Protocols,
		SessionTicketsDisabled: true,
	}
	c.Policy.apply(config)
	return config, nil
}

type listener struct {
	net.Listener
	config Config

	secured chan net.Conn
	failed  chan error      // of Accept below
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	running sync.WaitGroup
}

// Listen hands out the connections of l as *tls.Conn, each after its handshake. Handshakes run side by side, so l
// must bound its connections, as a door does.
func Listen(l net.Listener, config Config) net.Listener {
	secure := &listener{Listener: l, config: config, secured: make(chan net.Conn), failed: make(chan error)}
	secure.ctx, secure.stop = context.WithCancel(context.Background())
	secure.running.Go(secure.take)
	return secure
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.secured:
		return conn, nil
	case err := <-l.failed:
		return nil, err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close ends the handshakes too. It leaves connections open that were handed out.
func (l *listener) Close() error {
	l.stop()
	err := l.Listener.Close()
	l.running.Wait()
	return err
}

func (l *listener) take() {
	for l.ctx.Err() == nil {
		conn, err := l.Listener.Accept()
		if err == nil {
			l.running.Go(func() { l.shake(conn) })
			continue
		}
		select {
		case l.failed <- err: // the server decides whether to go on, and how soon
		case <-l.ctx.Done():
		}
	}
}

func (l *listener) shake(raw net.Conn) {
	raw.SetDeadline(time.Now().Add(handshakeTimeout))
	greeted := false
	secure := tls.Server(raw, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		greeted = true
		return l.config.current(hello)
	}})
	var conn net.Conn = secure
	err := secure.HandshakeContext(l.ctx)
	if header, ok := errors.AsType[tls.RecordHeaderError](err); ok &&
		header.Conn != nil && string(header.RecordHeader[:]) == l.config.Preface {
		conn = &prefacedConn{raw, io.MultiReader(strings.NewReader(l.config.Preface), raw)}
	} else if err != nil {
		if l.ctx.Err() == nil && (greeted || !gone(err)) { // probes of load balancers come and go without a word
			l.refuse(raw, err)
		}
		raw.Close()
		return
	}
	raw.SetDeadline(time.Time{})
	select {
	case l.secured <- conn:
	case <-l.ctx.Done():
		raw.Close()
	}
}

type prefacedConn struct {
	net.Conn
	in io.Reader
}

// Read implements net.Conn.
func (c *prefacedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

// NetConn is for connlimit.Bare.
func (c *prefacedConn) NetConn() net.Conn { return c.Conn }

// useHTTPS is the answer to plain HTTP. api.Client knows it by its status.
const useHTTPS = "HTTP/1.1 426 Upgrade Required\r\nUpgrade: TLS/1.2, HTTP/1.1\r\nConnection: Upgrade, close\r\n" +
	"Content-Type: text/plain\r\n\r\nThis port requires TLS.\n"

// refuse waits a moment for the client to go: bytes that nobody has read would reset the connection, and the client
// would not learn why it was refused.
func (l *listener) refuse(raw net.Conn, err error) {
	l.config.Refusals.note(raw, reasonOf(err), err)
	raw.SetDeadline(time.Now().Add(lingerTime))
	if header, ok := errors.AsType[tls.RecordHeaderError](err); ok && header.Conn != nil && beginsHTTP(header.RecordHeader) {
		_, _ = io.WriteString(raw, useHTTPS)
	}
	if half, ok := raw.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_, _ = io.CopyN(io.Discard, raw, lingerBytes)
}

// beginsHTTP looks for a method; Kafka's requests begin with their size.
func beginsHTTP(first [5]byte) bool { return 'A' <= first[0] && first[0] <= 'Z' }
