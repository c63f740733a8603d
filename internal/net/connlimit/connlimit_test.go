package connlimit_test

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/connlimit"
)

// street is a port at which the clients come that a test sends, in a time of the test's own.
type street struct {
	net.Listener
	come   chan net.Conn
	closed chan struct{}
}

func (s *street) Accept() (net.Conn, error) {
	select {
	case conn := <-s.come:
		return conn, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *street) Close() error {
	close(s.closed)
	return nil
}

// guarded is a port with two places.
type guarded struct {
	*connlimit.Listener
	street *street
	full   atomic.Int32

	mu      sync.Mutex
	entered []net.Conn
}

// in are those who were let in, in that order.
func (g *guarded) in() []net.Conn {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.entered)
}

func open(t *testing.T) *guarded {
	g := &guarded{street: &street{come: make(chan net.Conn), closed: make(chan struct{})}}
	g.Listener = connlimit.New(g.street, 2, func() { g.full.Add(1) })
	go func() {
		for {
			conn, err := g.Accept()
			if err != nil {
				return
			}
			g.mu.Lock()
			g.entered = append(g.entered, conn)
			g.mu.Unlock()
		}
	}()
	t.Cleanup(func() {
		for _, conn := range g.in() {
			conn.Close()
		}
	})
	return g
}

// pair is both ends of a connection.
func pair(t *testing.T) (client, server net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	server, err = l.Accept()
	require.NoError(t, err)
	return client, server
}

// send has one more client come, who is let in at once or waits.
func (g *guarded) send(t *testing.T) (client net.Conn) {
	client, server := pair(t)
	g.street.come <- server
	synctest.Wait()
	return client
}

// pass lets time go by, and what it brings happen.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestNewClientTakesThePlaceOfTheLongestIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t)
		busy, idle := g.send(t), g.send(t)
		connlimit.Busy(g.in()[0], true)
		pass(time.Minute)
		require.Zero(t, g.full.Load())
		g.send(t)
		require.Len(t, g.in(), 3)
		require.EqualValues(t, 1, g.full.Load())
		require.Equal(t, 2, g.Open())
		_, err := idle.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)

		_, err = io.WriteString(g.in()[0], "answer")
		require.NoError(t, err, "who waits for an answer stays")
		_, err = io.ReadFull(busy, make([]byte, len("answer")))
		require.NoError(t, err)
		require.NoError(t, g.Close())
	})
}

func TestClientWaitsWhileAllAreBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t)
		g.send(t)
		g.send(t)
		connlimit.Busy(g.in()[0], true)
		connlimit.Busy(g.in()[1], true)
		g.send(t)
		pass(time.Minute)
		require.Len(t, g.in(), 2)
		connlimit.Busy(g.in()[1], false)
		pass(900 * time.Millisecond)
		require.Len(t, g.in(), 2, "one that was busy a moment ago")
		pass(200 * time.Millisecond)
		require.Len(t, g.in(), 3)

		connlimit.Busy(g.in()[2], true)
		g.send(t)
		require.NoError(t, g.in()[0].Close())
		require.Error(t, g.in()[0].Close(), "which counts once")
		connlimit.Busy(g.in()[0], false)
		synctest.Wait()
		require.Len(t, g.in(), 4)
		require.Equal(t, 2, g.Open())
		require.EqualValues(t, 2, g.full.Load())

		connlimit.Busy(g.in()[3], true)
		waiting := g.send(t)
		require.NoError(t, g.Close())
		synctest.Wait()
		_, err := waiting.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF, "nobody waits at a closed port")
	})
}
