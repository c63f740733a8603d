package tlsport

import (
	"bytes"
	"errors"
	"net"

	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// Plain is a port without TLS that tells refusals of clients who begin a handshake.
func Plain(l *connlimit.Listener, refusals *Refusals) net.Listener { return plainListener{l, refusals} }

type plainListener struct {
	*connlimit.Listener
	refusals *Refusals
}

// Accept implements net.Listener.
func (l plainListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*connlimit.Conn); ok {
		return &plainConn{Conn: tcp, refusals: l.refusals}, nil
	}
	return conn, err
}

// plainConn embeds the concrete type, so that servers keep TCP's ways to write: writev, sendfile.
type plainConn struct {
	*connlimit.Conn
	refusals       *Refusals
	begun, refused bool
}

var (
	handshakeRecord = []byte{0x16, 3} // its type and major version
	errHandshake    = errors.New("received a TLS handshake on a plaintext listener")
)

// Read implements net.Conn.
func (c *plainConn) Read(p []byte) (int, error) {
	if c.refused {
		return 0, errHandshake
	}
	n, err := c.Conn.Read(p)
	if !c.begun && n > 0 {
		c.begun, c.refused = true, bytes.HasPrefix(p[:n], handshakeRecord)
		if c.refused {
			c.refusals.note(c, unexpectedTLS, errHandshake)
			return 0, errHandshake
		}
	}
	return n, err
}

// NetConn is for connlimit.Bare.
func (c *plainConn) NetConn() net.Conn { return c.Conn }
