package simtime

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/internal/net/hostport"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
)

var loopbackIP = netip.MustParseAddr("127.0.0.1")

// firstPort lies above the real ports of package loopback, and below those of outgoing connections. Code that bypasses the
// simulated network then does not reach the server of another test.
const firstPort = 30000

// network is the loopback interface of one machine, on which all processes of a test run. It adds what the system offers beyond
// simnet: port 0, wildcard addresses and the name localhost.
type network struct {
	machines *simnet.Network
	host     *simnet.Host
	http     *http.Client
	ports    atomic.Int64 // how many have been picked
}

func newNetwork() *network {
	machines := simnet.New(0)
	machines.Change(loopbackIP, loopbackIP, func(l *simnet.Link) { l.IsInstant = true })
	n := &network{machines: machines, host: machines.Start(loopbackIP)}
	n.http = &http.Client{Transport: &http.Transport{DialContext: dialerOf(n)}}
	return n
}

func (n *network) freePort() string { return strconv.FormatInt(firstPort+n.ports.Add(1), 10) }

func onLoopback(port string) string { return net.JoinHostPort(loopbackIP.String(), port) }

func isLocal(addr string) bool { return hostport.Loopback(addr) || hostport.Wildcard(addr) }

// Listen implements hostnet.Network.
func (n *network) Listen(addr string) (hostnet.Listener, error) {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || !isLocal(addr) {
		return n.host.Listen(addr) // it says what is wrong
	}
	if port == "0" {
		port = n.freePort()
	}
	l, err := n.host.Listen(onLoopback(port))
	switch {
	case err != nil:
		return nil, &net.OpError{Op: "listen " + addr, Net: "tcp", Err: err}
	case hostport.Wildcard(addr):
		return wildcardListener{l}, nil
	}
	return l, nil
}

// Dial implements hostnet.Network.
func (n *network) Dial(ctx context.Context, addr string) (net.Conn, error) {
	_, port, err := net.SplitHostPort(addr)
	if err == nil && isLocal(addr) {
		addr = onLoopback(port)
	}
	return n.host.Dial(ctx, addr)
}

// wildcardListener reports that it listens on all interfaces, from which the product derives its access policy.
type wildcardListener struct{ hostnet.Listener }

// Addr implements net.Listener.
func (l wildcardListener) Addr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4zero, Port: l.Listener.Addr().(*net.TCPAddr).Port}
}

// DialFunc is the form of a dialer that net/http and franz-go take.
type DialFunc = func(ctx context.Context, protocol, addr string) (net.Conn, error)

func dialerOf(n hostnet.Network) DialFunc {
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return n.Dial(ctx, addr) }
}
