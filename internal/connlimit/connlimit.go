// Package connlimit lets so many clients in at a port and no more, so that a process has files left for itself.
package connlimit

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/wake"
)

const (
	// restful is how long a connection must have been idle before another client may take its place: those who come
	// and go in turns would only push each other out.
	restful = time.Second
	// lookAgain is how soon a client who waits at the door finds a connection that has become idle for long enough.
	lookAgain = 50 * time.Millisecond
)

// Listener hands out at most so many open connections. A client who comes then takes the place of the one that has
// been idle for longest; while none is idle, it waits. Connections other than TCP's are not counted.
type Listener struct {
	net.Listener
	most int
	full func() // called for each client for whom there was no place

	left      chan struct{} // has an item after a connection was closed
	closed    chan struct{}
	closeOnce sync.Once

	mu   sync.Mutex
	open int
	idle list.List // of *Conn, the longest idle first
}

// Conn is a connection that a Listener handed out. It is idle until Busy says otherwise.
type Conn struct {
	*net.TCPConn
	door *Listener

	// With the lock of the Listener:
	place *list.Element // among the idle ones; nil: it is busy, or gone
	since time.Time     // it is idle
	gone  bool
}

// New guards the port of l.
func New(l net.Listener, most int, full func()) *Listener {
	return &Listener{Listener: l, most: most, full: full, left: make(chan struct{}, 1), closed: make(chan struct{})}
}

// Open is how many connections are open.
func (l *Listener) Open() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open
}

// Accept implements net.Listener. It is for one goroutine at a time.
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
		case <-time.After(lookAgain):
		case <-l.closed:
			_ = tcp.Close()
			return nil, net.ErrClosed
		}
	}
	return c, nil
}

// Close implements net.Listener. It leaves connections open that were handed out.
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
	c.rest()
	return true
}

// makeRoom says whether there is a place, for which it closes the connection that has been idle for longest.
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
	if time.Since(c.since) < restful {
		return false
	}
	c.leave()
	_ = c.TCPConn.Close() // whoever serves it notices
	return true
}

// Busy says whether a client waits for an answer at a connection. Those that no Listener handed out are left alone.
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
		c.rise()
	case c.place == nil:
		c.rest()
	}
}

// Bare is the connection below TLS, and below whatever else wraps one as a tls.Conn does.
func Bare(conn net.Conn) net.Conn {
	for {
		wrapper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = wrapper.NetConn()
	}
}

// HTTP is Busy as the ConnState of an http.Server.
func HTTP(conn net.Conn, state http.ConnState) { Busy(conn, state == http.StateActive) }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.door.mu.Lock()
	c.leave()
	c.door.mu.Unlock()
	return c.TCPConn.Close()
}

// rest, rise and leave need the lock of the Listener.
func (c *Conn) rest() { c.place, c.since = c.door.idle.PushBack(c), time.Now() }

func (c *Conn) rise() {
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
	c.rise()
	c.door.open--
	wake.One(c.door.left)
}
