package peer

import (
	"errors"
	"net"
	"sync"
)

// errMuted is the error of raft's dials while the transport is muted.
var errMuted = errors.New("this node has suspended raft traffic so that another leader is elected")

// muter tracks the connections that raft has dialed, so that all of them can be closed at once: see Transport.Mute.
type muter struct {
	// mu guards muted and conns. Checking muted and adding a connection is one critical section, so that a dial which
	// finishes during mute cannot escape. No other lock of this package is taken under it.
	mu    sync.Mutex
	muted bool
	conns map[*trackedConn]struct{}
}

// trackedConn is a connection that is registered with a muter.
type trackedConn struct {
	net.Conn
	owner *muter
}

// Close unregisters the connection and closes it.
func (c *trackedConn) Close() error {
	c.owner.mu.Lock()
	delete(c.owner.conns, c)
	c.owner.mu.Unlock()
	return c.Conn.Close()
}

// track registers a new connection and returns its wrapper. While muted, it closes the connection and returns errMuted.
func (m *muter) track(conn net.Conn) (net.Conn, error) {
	c := &trackedConn{conn, m}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.muted {
		return nil, errors.Join(errMuted, conn.Close())
	}
	if m.conns == nil {
		m.conns = map[*trackedConn]struct{}{}
	}
	m.conns[c] = struct{}{}
	return c, nil
}

// mute closes all registered connections, and rejects new ones until unmute.
func (m *muter) mute() {
	m.mu.Lock()
	m.muted = true
	cut := m.conns
	m.conns = nil
	m.mu.Unlock()
	for c := range cut {
		_ = c.Conn.Close() // its user gets an error from the next read or write
	}
}

// unmute allows new connections again.
func (m *muter) unmute() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.muted = false
}

func (m *muter) isMute() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.muted
}
