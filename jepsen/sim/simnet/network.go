// Package simnet is a TCP network on simulated time. Bytes arrive in order: late, or not at all until a cut is over. What a packet
// network loses, doubles or reorders shows in TCP as delay, and in the end as a broken connection.
package simnet

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Network connects machines, each of which has one IP address and runs one process at a time. It is safe for concurrent use.
type Network struct {
	seed uint64

	mu    sync.Mutex
	hosts map[netip.Addr]*Host // the latest process of each machine
	links map[[2]netip.Addr]*Link
	conns []*conn // both ends, in the order in which they were made
	made  uint64  // connections so far

	firewalls []*firewall
}

// Link is one direction between two machines.
type Link struct {
	Cuts   int           // by how many faults it is cut
	Delay  time.Duration // beyond the usual one
	Breaks float64       // the chance that sending breaks the connection
	// IsInstant removes the usual delay, as between the processes of one machine.
	IsInstant bool
	// Strays is the chance that the sender sees its connection break, while what it has just sent arrives late. A proxy does that to a
	// request, which then follows its own retry.
	Strays float64
}

const (
	minDelay = 100 * time.Microsecond
	maxDelay = 2 * time.Millisecond
	// retransmit is about how long TCP takes to find out that a cut is over.
	retransmit = 200 * time.Millisecond
	// maxStray is how late the bytes of a broken connection arrive at most.
	maxStray = 3 * time.Second
)

// New returns a network whose delays follow from the seed.
func New(seed uint64) *Network {
	return &Network{seed: seed, hosts: map[netip.Addr]*Host{}, links: map[[2]netip.Addr]*Link{}}
}

// Start starts a process on a machine. The connections that its predecessor has left open are reset.
func (nw *Network) Start(ip netip.Addr) *Host {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	nw.conns = slices.DeleteFunc(nw.conns, func(c *conn) bool {
		isStale := c.remote.Addr() == ip && c.peer.host.isOff
		if isStale {
			c.reset()
		}
		return isStale
	})
	h := &Host{network: nw, ip: ip, listeners: map[uint16]*listener{}, stopped: make(chan struct{})}
	nw.hosts[ip] = h
	return h
}

// Change alters the link from one machine to another. If that ends a cut, what it has held up arrives.
func (nw *Network) Change(from, to netip.Addr, change func(*Link)) {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	l := nw.link(from, to)
	wasCut := l.Cuts > 0
	change(l)
	if !wasCut || l.Cuts > 0 {
		return
	}
	for _, c := range nw.conns {
		if c.remote.Addr() == from && c.local.Addr() == to {
			c.in.resume(time.Now().Add(retransmit))
		}
	}
}

// link needs mu.
func (nw *Network) link(from, to netip.Addr) *Link {
	l := nw.links[[2]netip.Addr{from, to}]
	if l == nil {
		l = &Link{}
		nw.links[[2]netip.Addr{from, to}] = l
	}
	return l
}

// transit is what becomes of bytes that are sent now.
type transit struct {
	delay  time.Duration
	breaks bool // the connection
	strays bool
	held   bool // by a cut, or because no machine responds
}

func (nw *Network) transit(from, to netip.Addr, r *rand.Rand) transit {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	l := nw.link(from, to)
	t := transit{delay: minDelay + time.Duration(r.Int64N(int64(maxDelay-minDelay)))}
	if l.IsInstant {
		t.delay = 0
	}
	if l.Delay > 0 {
		t.delay += l.Delay/2 + time.Duration(r.Int64N(int64(l.Delay)))
	}
	t.breaks = r.Float64() < l.Breaks
	if l.Strays > 0 && r.Float64() < l.Strays {
		t.strays = true
		t.delay += time.Duration(r.Int64N(int64(maxStray)))
	}
	t.held = l.Cuts > 0 || nw.hosts[to] == nil || nw.hosts[to].isOff
	return t
}

// forget is for an end that is closed.
func (nw *Network) forget(c *conn) {
	nw.mu.Lock()
	defer nw.mu.Unlock()
	nw.conns = slices.DeleteFunc(nw.conns, func(other *conn) bool { return other == c })
}
