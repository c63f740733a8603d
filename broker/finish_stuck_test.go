package broker

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// deafListener gives the broker one connection whose client reads nothing.
type deafListener struct {
	net.Listener
	writing chan struct{}
}

type deafConn struct {
	net.Conn
	writing chan<- struct{}
}

func (l deafListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return deafConn{conn, l.writing}, nil
}

// Write fills the socket's buffers, and so fails only when the connection is closed.
func (c deafConn) Write([]byte) (int, error) {
	close(c.writing)
	_ = c.Conn.SetWriteDeadline(time.Time{})
	for filler := make([]byte, 1<<20); ; {
		if _, err := c.Conn.Write(filler); err != nil {
			return 0, err
		}
	}
}

func TestCloseDoesNotWaitForAClientThatReadsNothing(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		listener := deafListener{simtime.Listen(t), make(chan struct{})}
		go b.Serve(listener)
		dialLine(t, listener.Addr().String()).send(&kmsg.MetadataRequest{})
		<-listener.writing
		closed := make(chan error, 1)
		go func() { closed <- b.Close() }()
		until(t, "the broker has closed", func() bool { return len(closed) > 0 })
		require.NoError(t, <-closed)
	})
}

func TestAStuckFetchLosesItsConnection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		stuck, idle := dialLine(t, b.addr), dialLine(t, b.addr)
		stuck.brokers()
		b.connectionOf(stuck).fetchDue.Store(time.Now().Add(-2 * stuckFetchAfter).UnixNano())
		b.closeStuckFetches()
		stuck.requireEnd("the stuck connection")
		require.Len(t, idle.brokers(), 1)
	})
}
