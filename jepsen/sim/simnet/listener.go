package simnet

import (
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostnet"
)

const maxBacklog = 256

// listener implements hostnet.Listener.
type listener struct {
	host    *Host
	addr    netip.AddrPort
	backlog chan *conn
	closed  chan struct{}

	// These need the network's mu.
	isPaused bool
	deadline time.Time // of the calls of Accept that begin later
}

// Listen implements hostnet.Network. The address must have the machine's IP address and a port.
func (h *Host) Listen(addr string) (hostnet.Listener, error) {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	switch {
	case at.Addr() != h.ip || at.Port() == 0:
		return nil, os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	case h.listeners[at.Port()] != nil:
		return nil, os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	l := &listener{host: h, addr: at, backlog: make(chan *conn, maxBacklog), closed: make(chan struct{})}
	h.listeners[at.Port()] = l
	return l, nil
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	var timeout <-chan time.Time
	l.locked(func() {
		if !l.deadline.IsZero() {
			timeout = time.After(time.Until(l.deadline))
		}
	})
	select {
	case c := <-l.backlog:
		return c, nil
	case <-timeout:
		return nil, os.ErrDeadlineExceeded
	case <-l.closed:
	case <-l.host.stopped:
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener. It resets the connections that were not accepted.
func (l *listener) Close() error {
	l.locked(func() {
		if l.host.listeners[l.addr.Port()] == l {
			delete(l.host.listeners, l.addr.Port())
			close(l.closed)
		}
	})
	for {
		select {
		case c := <-l.backlog:
			_ = c.SetLinger(0) // neither call fails
			_ = c.Close()
		default:
			return nil
		}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

// SetDeadline implements hostnet.Listener.
func (l *listener) SetDeadline(t time.Time) error {
	l.locked(func() { l.deadline = t })
	return nil
}

// Pause implements hostnet.Listener.
func (l *listener) Pause() (resume func() error, err error) {
	l.locked(func() { l.isPaused = true })
	return func() error {
		l.locked(func() { l.isPaused = false })
		return nil
	}, nil
}

func (l *listener) locked(do func()) {
	l.host.network.mu.Lock()
	defer l.host.network.mu.Unlock()
	do()
}
