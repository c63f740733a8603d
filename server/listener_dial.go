package server

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// dialSelfTimeout bounds the connection to a listener's own advertised address, and its arrival.
const dialSelfTimeout = 2 * time.Second

var errLeadsElsewhere = errors.New("something else accepts connections there")

// dialSelf returns nil if the advertised address leads to this listener. It sends nothing. A proxy changes the source address,
// so any connection that arrives meanwhile counts.
func (l *listener) dialSelf(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dialSelfTimeout)
	defer cancel()
	before := l.accepted.Load()
	conn, err := l.network.Dial(ctx, l.advertised)
	if err != nil {
		return err
	}
	defer conn.Close()
	for l.accepted.Load() == before {
		if sleep.For(ctx, readyInterval) != nil {
			return errLeadsElsewhere
		}
	}
	return nil
}

type countingListener struct {
	net.Listener
	accepted *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted.Add(1)
	}
	return conn, err
}
