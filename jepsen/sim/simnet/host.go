package simnet

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostnet"
)

// Host is one process's access to the network.
type Host struct {
	network *Network
	ip      netip.Addr
	stopped chan struct{}

	// These need the network's mu.
	listeners map[uint16]*listener
	isOff     bool // its machine has lost its power
}

var _ hostnet.Network = (*Host)(nil)

// Stop ends the process. Its system closes its sockets, and refuses new connections with ECONNREFUSED.
func (h *Host) Stop() {
	for _, c := range h.stop(false) {
		_ = c.Close() // it never fails
	}
}

// PowerOff ends the process with its machine. Nobody is told that its connections are gone.
func (h *Host) PowerOff() {
	for _, c := range h.stop(true) {
		c.vanish()
	}
}

// stop returns the process's ends of connections.
func (h *Host) stop(isOff bool) (open []*conn) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.isStopped() {
		return nil
	}
	close(h.stopped)
	h.isOff = isOff
	for _, c := range h.network.conns {
		if c.host == h {
			open = append(open, c)
		}
	}
	return open
}

func (h *Host) isStopped() bool {
	select {
	case <-h.stopped:
		return true
	default:
		return false
	}
}

// dialRetry is how often a dial sends its first packet again.
const dialRetry = 50 * time.Millisecond

// Dial implements hostnet.Network.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(h.network.seed, 0))
	for {
		there := h.network.transit(h.ip, to.Addr(), random)
		back := h.network.transit(to.Addr(), h.ip, random)
		getsThrough := !there.held && !back.held
		delay := dialRetry
		if getsThrough {
			delay = there.delay + back.delay
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return nil, dialError(to, ctx.Err())
		case <-h.stopped:
			return nil, dialError(to, net.ErrClosed)
		}
		if c, err := h.connect(to, getsThrough); !errors.Is(err, errNoResponse) {
			return c, err
		}
	}
}

func dialError(to netip.AddrPort, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: err}
}

const (
	firstEphemeralPort = 1 << 15
	ephemeralPorts     = 1 << 15
)

var (
	errRefused    = os.NewSyscallError("connect", syscall.ECONNREFUSED)
	errNoResponse = errors.New("no response") // Dial tries again
)

// connect makes a connection to the listener at an address, if there is one. getsThrough is false if the handshake was lost.
func (h *Host) connect(to netip.AddrPort, getsThrough bool) (net.Conn, error) {
	nw := h.network
	nw.mu.Lock()
	defer nw.mu.Unlock()
	if h.isStopped() {
		return nil, dialError(to, net.ErrClosed)
	}
	if nw.rejects(h.ip, to) {
		return nil, dialError(to, errRefused)
	}
	// Peers take a refusal as evidence that a process has ended. A machine that lost its power during the handshake is therefore silent,
	// and so is a listener whose backlog is full, as on Linux.
	other := nw.hosts[to.Addr()]
	if !getsThrough || other.isOff {
		return nil, errNoResponse
	}
	l := other.listeners[to.Port()]
	if other.isStopped() || l == nil || l.isPaused {
		return nil, dialError(to, errRefused)
	}
	if len(l.backlog) == cap(l.backlog) {
		return nil, errNoResponse
	}
	nw.made++
	from := netip.AddrPortFrom(h.ip, uint16(firstEphemeralPort+nw.made%ephemeralPorts))
	here := newConn(h, from, to, 2*nw.made)
	there := newConn(other, to, from, 2*nw.made+1)
	here.isDialer = true
	here.peer = there
	there.peer = here
	nw.conns = append(nw.conns, here, there)
	l.backlog <- there
	return here, nil
}
