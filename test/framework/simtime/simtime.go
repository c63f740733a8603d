// Package simtime runs a test on the simulated time of testing/synctest, with a network that needs no sockets. The clock moves
// only while every goroutine of the test waits, so a busy machine or a slow disk cannot make a timeout expire.
//
// The package imports no part of the product but its network, so the inner tests of any package can use it. Tests of whole
// servers use package testbed, which builds on it.
//
// The clock also stands still while a goroutine waits for a real socket or a mutex. So a test hangs if a goroutine wants a mutex
// whose holder waits for time. franz-go holds a mutex while it asks for a producer ID, which is why the network has no delay.
// It holds another while it joins a group, so a member must not commit during a rebalance: use kgo.DisableAutoCommit.
package simtime

import (
	"context"
	"net"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
)

// windDown lets the goroutines end that a Close does not wait for, such as some of raft's. They would count as leaked.
const windDown = time.Minute

// networks holds the *network of each test that is on simulated time. The key is its name, since helpers embed a *testing.T in
// types of their own.
var networks sync.Map

// Run runs a test on simulated time, which begins at the real time. The test fails if it leaks a goroutine.
//
// The test cannot have subtests, so call Run inside each of them. Neither it nor a parent may call t.Parallel.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	// The runtime ends the process if a channel is used outside of the simulation that has created it. Libraries keep objects with
	// channels in global pools, as Parquet does with its zstd encoders. So no other test may run meanwhile, which Setenv enforces,
	// and the pools must be empty afterwards.
	t.Setenv("CPNODE_TEST_IS_SERIAL", "true")
	defer emptyPools()
	leaks := &leakCheck{t: t}
	defer leaks.report()
	if detectsRaces {
		// In Go 1.26 all timers of a simulation share one context of the race detector, which can abort with "CHECK failed" if two
		// threads use it at once.
		before := runtime.GOMAXPROCS(1)
		defer runtime.GOMAXPROCS(before)
	}

	began := time.Now()
	synctest.Test(t, func(t *testing.T) {
		leaks.bubble = currentBubble()
		time.Sleep(time.Until(began)) // files get real modification times, which would otherwise lie decades ahead
		n := newNetwork()
		networks.Store(t.Name(), n)
		t.Cleanup(func() {
			networks.Delete(t.Name())
			n.host.Stop()
			time.Sleep(windDown)
		})
		test(t)
	})
}

// emptyPools relies on a sync.Pool dropping what has not been used for two collections.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// Network returns the simulated network of a test that Run has started, and the system's for any other test.
func Network(t testing.TB) hostnet.Network {
	if n, ok := networks.Load(t.Name()); ok {
		return n.(*network)
	}
	return hostnet.System
}

// AddLatency delays what is sent on a simulated network by up to 2 ms. A loop that writes to a cluster without a pause needs
// that, since the clock would never move otherwise. A test with franz-go must not call it. On real time it does nothing.
func AddLatency(t testing.TB) {
	if n, ok := Network(t).(*network); ok {
		n.machines.Change(loopbackIP, loopbackIP, func(l *simnet.Link) { l.IsInstant = false })
	}
}

// FreeAddr returns a loopback address of Network(t) that nothing else will be given.
func FreeAddr(t testing.TB) string {
	t.Helper()
	if n, ok := Network(t).(*network); ok {
		return onLoopback(n.freePort())
	}
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	return addr
}

// Listen occupies a free loopback port of Network(t) until the test ends.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := Network(t).Listen(onLoopback("0"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() }) // it fails if its server has closed it
	return l
}

// Dial opens a connection on Network(t), which the caller must close.
func Dial(t testing.TB, addr string) (net.Conn, error) {
	return Network(t).Dial(context.Background(), addr)
}

// Dialer returns the dialer of Network(t).
func Dialer(t testing.TB) DialFunc { return dialerOf(Network(t)) }

// RaftNetwork returns Network(t) as the fields Listen and Dial of raftnode.Surroundings.
func RaftNetwork(t testing.TB) (func(string) (net.Listener, error), func(context.Context, string) (net.Conn, error)) {
	n := Network(t)
	return func(addr string) (net.Listener, error) { return n.Listen(addr) }, n.Dial
}
