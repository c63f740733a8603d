package hostnet

import (
	"errors"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// BothLoopbacks is the system's network, except that a listener on 127.0.0.1 also accepts connections to its port on ::1. Some clients
// resolve localhost to ::1 alone.
var BothLoopbacks Network = bothLoopbacks{}

type bothLoopbacks struct{ system }

func (n bothLoopbacks) Listen(addr string) (Listener, error) {
	first, err := n.system.Listen(addr)
	if err != nil {
		return nil, err
	}
	bound := first.Addr().(*net.TCPAddr)
	if !bound.IP.Equal(net.IPv4(127, 0, 0, 1)) {
		return first, nil
	}
	second, err := n.system.Listen(net.JoinHostPort("::1", strconv.Itoa(bound.Port)))
	if err != nil { // many containers have no IPv6, and the address that was asked for works
		return first, nil
	}
	return join(first, second), nil
}

// joinedListener accepts the connections of several sockets, and has the address of the first.
type joinedListener struct {
	sockets   []net.Listener
	accepted  chan acceptResult
	closed    chan struct{}
	closing   sync.Once
	accepting sync.WaitGroup
	deadline  atomic.Pointer[time.Time]
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func join(sockets ...net.Listener) *joinedListener {
	l := &joinedListener{sockets: sockets, accepted: make(chan acceptResult), closed: make(chan struct{})}
	for _, socket := range sockets {
		l.accepting.Go(func() { l.acceptFrom(socket) })
	}
	return l
}

// acceptFrom passes errors on too, so the caller of Accept decides when to try again.
func (l *joinedListener) acceptFrom(socket net.Listener) {
	for {
		conn, err := socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		select {
		case l.accepted <- acceptResult{conn, err}:
		case <-l.closed:
			if conn != nil {
				conn.Close()
			}
			return
		}
	}
}

// Accept implements net.Listener.
func (l *joinedListener) Accept() (net.Conn, error) {
	var expired <-chan time.Time
	if deadline := l.deadline.Load(); deadline != nil && !deadline.IsZero() {
		expired = time.After(time.Until(*deadline))
	}
	select {
	case result := <-l.accepted:
		return result.conn, result.err
	case <-l.closed:
		return nil, net.ErrClosed
	case <-expired:
		return nil, os.ErrDeadlineExceeded
	}
}

// SetDeadline implements Listener. It does not affect an Accept that is waiting.
func (l *joinedListener) SetDeadline(deadline time.Time) error {
	l.deadline.Store(&deadline)
	return nil
}

// Pause implements Listener.
func (*joinedListener) Pause() (resume func() error, err error) { return nil, errors.ErrUnsupported }

// Addr implements net.Listener.
func (l *joinedListener) Addr() net.Addr { return l.sockets[0].Addr() }

// Close implements net.Listener.
func (l *joinedListener) Close() (err error) {
	l.closing.Do(func() { close(l.closed) })
	for _, socket := range l.sockets {
		err = errors.Join(err, socket.Close())
	}
	l.accepting.Wait()
	return err
}
