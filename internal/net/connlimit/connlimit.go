// Package connlimit limits the connections of a listener, so that the process keeps file descriptors for itself.
package connlimit

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
)

const (
	// minIdle is how long a connection must be idle before it may be evicted. Without it, active clients would
	// keep evicting each other.
	minIdle = time.Second
	// evictRetry is how often a waiting client looks for a connection to evict.
	evictRetry = 50 * time.Millisecond
)

// Listener limits the number of open connections. At the limit, a new client evicts the longest idle connection,
// or waits if none is idle. Only TCP connections are counted.
type Listener struct {
	net.Listener
	most int
	full func() // called for each client that arrives at the limit

	left      chan struct{} // signaled when a connection is closed
	closed    chan struct{}
	closeOnce sync.Once

	mu   sync.Mutex
	open int
	idle list.List // of *Conn, the longest idle first
}

// Conn is a connection that a Listener accepted. It is idle until Busy says otherwise.
type Conn struct {
	*net.TCPConn
	door *Listener

	// Guarded by the Listener's lock:
	place *list.Element // in the idle list; nil if busy or closed
	since time.Time     // when it became idle
	gone  bool
}

// New limits the connections of l.
func New(l net.Listener, most int, full func()) *Listener {
	return &Listener{Listener: l, most: most, full: full, left: make(chan struct{}, 1), closed: make(chan struct{})}
}

// Open is how many connections are open.
func (l *Listener) Open() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open
}

// Accept implements net.Listener. It is not safe for concurrent use.
func (l *Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	tcp, ok := conn.(*net.TCPConn)
	if err != nil || !ok {
		return conn, err
	}
	c := &Conn{TCPConn: tcp, door: l}
	if l.enter(c) {
		return c, nil
	}
	l.full()
	for !l.makeRoom() || !l.enter(c) {
		select {
		case <-l.left:
		case <-time.After(evictRetry):
		case <-l.closed:
			_ = tcp.Close()
			return nil, net.ErrClosed
		}
	}
	return c, nil
}

// Close implements net.Listener. Accepted connections stay open.
func (l *Listener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

func (l *Listener) enter(c *Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open >= l.most {
		return false
	}
	l.open++
	c.markIdle()
	return true
}

// makeRoom reports whether a slot is free, evicting the longest idle connection if necessary.
func (l *Listener) makeRoom() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open < l.most {
		return true
	}
	first := l.idle.Front()
	if first == nil {
		return false
	}
	c := first.Value.(*Conn)
	if time.Since(c.since) < minIdle {
		return false
	}
	c.leave()
	_ = c.TCPConn.Close() // its handler sees the error
	return true
}

// Busy marks whether a request is in flight on a connection. It ignores connections that no Listener accepted.
func Busy(conn net.Conn, busy bool) {
	c, ok := Bare(conn).(*Conn)
	if !ok {
		return
	}
	c.door.mu.Lock()
	defer c.door.mu.Unlock()
	switch {
	case c.gone:
	case busy:
		c.markBusy()
	case c.place == nil:
		c.markIdle()
	}
}

// Bare unwraps TLS, and any other wrapper with a NetConn method.
func Bare(conn net.Conn) net.Conn {
	for {
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = wrapper.NetConn()
	}
}

// HTTP is an http.Server.ConnState hook that calls Busy.
func HTTP(conn net.Conn, state http.ConnState) { Busy(conn, state == http.StateActive) }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.door.mu.Lock()
	c.leave()
	c.door.mu.Unlock()
	return c.TCPConn.Close()
}

// markIdle, markBusy and leave require the Listener's lock.
func (c *Conn) markIdle() { c.place, c.since = c.door.idle.PushBack(c), time.Now() }

func (c *Conn) markBusy() {
	if c.place != nil {
		c.door.idle.Remove(c.place)
		c.place = nil
	}
}

func (c *Conn) leave() {
	if c.gone {
		return
	}
	c.gone = true
	c.markBusy()
	c.door.open--
	wake.One(c.door.left)
}
