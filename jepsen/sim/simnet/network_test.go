package simnet

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/hostnet"
)

const serverAddr = "127.0.0.2:9092"

var (
	clientIP = netip.MustParseAddr("127.0.0.1")
	serverIP = netip.MustParseAddr("127.0.0.2")
)

// pair is two machines with a connection.
type pair struct {
	*Network
	client, server *Host
	listener       hostnet.Listener
	near, far      net.Conn // the ends of the client and of the server
}

func withPair(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{Network: New(1)}
		p.client = p.Start(clientIP)
		p.server = p.Start(serverIP)
		var err error
		p.listener, err = p.server.Listen(serverAddr)
		require.NoError(t, err)
		p.near, err = p.client.Dial(t.Context(), serverAddr)
		require.NoError(t, err)
		p.far, err = p.listener.Accept()
		require.NoError(t, err)
		test(t, p)
	})
}

func send(t *testing.T, c net.Conn, text string) {
	_, err := io.WriteString(c, text)
	require.NoError(t, err)
}

// receive reads until the end of a connection, or for a minute.
func receive(c net.Conn) (string, error) {
	c.SetReadDeadline(time.Now().Add(time.Minute))
	data, err := io.ReadAll(c)
	return string(data), err
}

func TestACutDelaysBytesAndKeepsTheirOrder(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.Change(clientIP, serverIP, func(l *Link) { l.Cuts++ })
		send(t, p.near, "one ")
		_, err := receive(p.far)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		p.Change(clientIP, serverIP, func(l *Link) { l.Cuts-- })
		send(t, p.near, "two")
		p.near.Close()
		text, err := receive(p.far)
		require.NoError(t, err)
		require.Equal(t, "one two", text)
	})
}

func TestAHalfClosedConnectionIsStillRead(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		require.NoError(t, p.far.(*conn).CloseWrite())
		_, err := receive(p.near)
		require.NoError(t, err)
		send(t, p.near, "late")
		p.near.Close()
		text, _ := receive(p.far)
		require.Equal(t, "late", text)
	})
}

func TestOneWriteToAnEndedProcessSucceeds(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.server.Stop()
		send(t, p.near, "lost")
		time.Sleep(time.Second)
		_, err := io.WriteString(p.near, "more")
		require.ErrorIs(t, err, syscall.ECONNRESET)
		_, err = p.client.Dial(t.Context(), serverAddr)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestAMachineWithoutPowerIsSilentUntilItReturns(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.server.PowerOff()
		p.far.Close()
		_, err := receive(p.near)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = p.client.Dial(ctx, serverAddr)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		p.Start(serverIP)
		_, err = receive(p.near)
		require.ErrorIs(t, err, syscall.ECONNRESET)
	})
}

func TestAPausedListenerRefusesConnections(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		resume, err := p.listener.Pause()
		require.NoError(t, err)
		_, err = p.client.Dial(t.Context(), serverAddr)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.NoError(t, resume())
		_, err = p.client.Dial(t.Context(), serverAddr)
		require.NoError(t, err)
	})
}

func TestStrayRequestArrivesAfterItsSenderHasFailed(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.Change(clientIP, serverIP, func(l *Link) { l.Strays = 1 })
		began := time.Now()
		send(t, p.near, "request")
		_, err := p.near.Read(make([]byte, 1))
		require.ErrorIs(t, err, syscall.ECONNRESET)
		failed := time.Since(began)
		require.NoError(t, p.near.Close())

		request := make([]byte, len("request"))
		_, err = io.ReadFull(p.far, request)
		require.NoError(t, err)
		require.Equal(t, "request", string(request))
		require.Greater(t, time.Since(began), failed)
	})
}

// dial tries to connect for a second.
func dial(t *testing.T, from *Host, addr string) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := from.Dial(ctx, addr)
	return err
}

func TestKilledProcessClosesIdleConnectionsAndRefusesNewOnes(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.server.Stop()
		_, err := p.near.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF)
		require.ErrorIs(t, dial(t, p.client, serverAddr), syscall.ECONNREFUSED)
	})
}

func TestCutHidesAKilledProcess(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.Change(serverIP, clientIP, func(l *Link) { l.Cuts++ })
		p.server.Stop()
		_, err := receive(p.near)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.ErrorIs(t, dial(t, p.client, serverAddr), context.DeadlineExceeded)
	})
}

func TestPowerLossDuringTheHandshakeIsSilent(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		time.AfterFunc(minDelay, p.server.PowerOff)
		require.ErrorIs(t, dial(t, p.client, serverAddr), context.DeadlineExceeded)
	})
}

func TestFullBacklogIsSilent(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		for range maxBacklog {
			require.NoError(t, dial(t, p.client, serverAddr))
		}
		require.ErrorIs(t, dial(t, p.client, serverAddr), context.DeadlineExceeded)
	})
}

func TestFirewallResetsAndRefusesUntilItIsHealed(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		heal := p.Reject(Rule{From: clientIP, To: serverIP})
		healOverlap := p.Reject(Rule{From: clientIP, To: serverIP, Port: 9092})
		for _, end := range []net.Conn{p.near, p.far} {
			_, err := receive(end)
			require.ErrorIs(t, err, syscall.ECONNRESET)
		}
		heal()
		heal()
		require.ErrorIs(t, dial(t, p.client, serverAddr), syscall.ECONNREFUSED)
		healOverlap()
		require.NoError(t, dial(t, p.client, serverAddr))
	})
}

func TestFirewallSparesOtherPortsAndTheOtherDirection(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.Reject(Rule{From: clientIP, To: serverIP, Port: 9093}, Rule{From: serverIP, To: clientIP})
		require.NoError(t, dial(t, p.client, serverAddr))
		send(t, p.far, "response")
		p.far.Close()
		text, err := receive(p.near)
		require.NoError(t, err)
		require.Equal(t, "response", text)
	})
}
