// Package hostnet is the network on which a node or a broker listens for clients, and dials others. It is the system's, except
// in the simulator and for cpnode dev.
package hostnet

import (
	"context"
	"net"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostport"
)

// Network makes TCP connections. Their addresses are of type *net.TCPAddr.
type Network interface {
	Listen(addr string) (Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// Listener is a bound port.
type Listener interface {
	net.Listener
	// SetDeadline bounds the wait of Accept.
	SetDeadline(time.Time) error
	// Pause has connections refused until resume is called, while the listener keeps its port. Not every system can do that.
	Pause() (resume func() error, err error)
}

// System is the network of the operating system.
var System Network = system{}

// IsSimulated reports whether a network has no real sockets.
func IsSimulated(n Network) bool { return n != System && n != BothLoopbacks }

type system struct{}

type tcpListener struct{ *net.TCPListener }

func (system) Listen(addr string) (Listener, error) {
	l, err := hostport.Listen(addr)
	if err != nil {
		return nil, err
	}
	return tcpListener{l.(*net.TCPListener)}, nil
}

func (system) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}
