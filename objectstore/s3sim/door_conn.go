package s3sim

import (
	"net"
	"sync"
	"sync/atomic"
)

// doorListener accepts connections that can go silent.
type doorListener struct{ net.Listener }

// Accept implements net.Listener.
func (l doorListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &doorConn{Conn: conn, closed: make(chan struct{})}, nil
}

// doorConn passes nothing either way once it is silent, as when a gateway has forgotten the connection.
type doorConn struct {
	net.Conn
	silent  atomic.Bool
	closing sync.Once
	closed  chan struct{}
}

// Read implements net.Conn.
func (c *doorConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.silent.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return n, err
}

// Write implements net.Conn.
func (c *doorConn) Write(p []byte) (int, error) {
	if c.silent.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// Close implements net.Conn.
func (c *doorConn) Close() error {
	c.closing.Do(func() { close(c.closed) })
	return c.Conn.Close()
}
