package simtime

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/hostnet"
	"github.com/cpnode/cpnode/internal/hostport"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
)

var loopbackIP = netip.MustParseAddr("127.0.0.1")

// firstPort lies above the product's default ports, and below those of outgoing connections.
const firstPort = 11000

// network is the loopback interface of one machine, on which all processes of a test run. It adds what the system offers beyond
// simnet: port 0, wildcard addresses and the name localhost.
type network struct {
	host  *simnet.Host
	ports atomic.Int64 // how many have been picked
}

func newNetwork() *network {
	machines := simnet.New(0)
	machines.Change(loopbackIP, loopbackIP, func(l *simnet.Link) { l.IsInstant = true })
	return &network{host: machines.Start(loopbackIP)}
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
	if err == nil && hostport.Wildcard(addr) {
		return wildcardListener{l}, nil
	}
	return l, err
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
