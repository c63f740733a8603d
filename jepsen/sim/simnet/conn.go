package simnet

import (
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

var errReset = &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", syscall.ECONNRESET)}

// conn is one end of a connection. Like a *net.TCPConn, it can close its write half, and can be closed with a reset.
type conn struct {
	host          *Host
	local, remote netip.AddrPort
	in            *stream // what this end reads
	peer          *conn
	isDialer      bool // this end opened the connection

	mu            sync.Mutex // guards what this end sends
	random        *rand.Rand
	isClosed      bool
	isWriteClosed bool
	resetsOnClose bool
	writeDeadline time.Time
}

var _ net.Conn = (*conn)(nil)

func newConn(h *Host, local, remote netip.AddrPort, number uint64) *conn {
	return &conn{host: h, local: local, remote: remote, in: &stream{}, random: rand.New(rand.NewPCG(h.network.seed, number))}
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) { return c.in.read(p) }

// Write implements net.Conn. It never waits. What it takes arrives later, or never.
func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.isClosed || c.isWriteClosed:
		return 0, net.ErrClosed
	case len(p) == 0:
		return 0, nil
	case !c.writeDeadline.IsZero() && !time.Now().Before(c.writeDeadline):
		return 0, os.ErrDeadlineExceeded
	}
	if err := c.in.failure(); err != nil {
		return 0, err
	}
	t := c.transit()
	switch {
	case t.breaks:
		c.reset()
		return 0, errReset
	case !t.held && c.peer.in.failure() != nil: // a closed socket responds to data with a reset
		c.in.send(segment{end: errReset}, transit{delay: 2 * t.delay})
	case !c.peer.in.send(segment{data: slices.Clone(p)}, t):
		return 0, os.ErrDeadlineExceeded // nothing was acknowledged for long
	case t.strays:
		time.AfterFunc(minDelay, c.abandon) // a request may take several writes
	}
	return len(p), nil
}

// abandon breaks this end. The other one learns of that only when it has had the time to serve what is on its way.
func (c *conn) abandon() {
	c.peer.in.send(segment{end: errReset}, transit{delay: 2 * maxStray})
	c.in.fail(errReset)
}

// transit needs mu.
func (c *conn) transit() transit {
	return c.host.network.transit(c.local.Addr(), c.remote.Addr(), c.random)
}

// reset breaks both ends at once.
func (c *conn) reset() {
	c.in.fail(errReset)
	c.peer.in.fail(errReset)
}

// CloseWrite lets the other end read what was sent, and then io.EOF.
func (c *conn) CloseWrite() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed {
		return net.ErrClosed
	}
	c.isWriteClosed = true
	c.peer.in.send(segment{end: io.EOF}, c.transit())
	return nil
}

// SetLinger with 0 makes Close send a reset.
func (c *conn) SetLinger(seconds int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resetsOnClose = seconds == 0
	return nil
}

// Close implements net.Conn. The other end reads what was sent, and then io.EOF, or a reset if this end has left data unread.
func (c *conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosed {
		return nil
	}
	end := io.EOF
	if c.resetsOnClose || c.in.hasUnread() {
		end = errReset
	}
	c.peer.in.send(segment{end: end}, c.transit())
	c.closeLocked()
	return nil
}

// vanish closes this end without telling the other.
func (c *conn) vanish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closeLocked()
}

func (c *conn) closeLocked() {
	c.isClosed = true
	c.in.fail(net.ErrClosed)
	c.host.network.forget(c)
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetWriteDeadline(t) // it never fails
	return c.SetReadDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = t
	return nil
}
