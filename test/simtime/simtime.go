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
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/hostnet"
	"github.com/cpnode/cpnode/internal/loopback"
)

// windDown outlasts the timers of goroutines that a Close does not wait for, such as some of raft's.
const windDown = 10 * time.Minute

// networks holds the *network of each *testing.T that is on simulated time.
var networks sync.Map

// Run runs a test on simulated time, which begins at the real time. It fails if the test leaves a goroutine behind.
//
// The test cannot have subtests, so call Run inside each of them. Neither it nor a parent may call t.Parallel.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	// The runtime ends the process if a channel is used outside of the simulation that has created it. Libraries keep objects with
	// channels in global pools, as Parquet does with its zstd encoders. So no other test may run meanwhile, which Setenv enforces,
	// and the pools must be empty afterwards.
	t.Setenv("CPNODE_TEST_IS_SERIAL", "true")
	defer emptyPools()

	began := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(began)) // files get real modification times, which would otherwise lie decades ahead
		n := newNetwork()
		networks.Store(t, n)
		t.Cleanup(func() {
			networks.Delete(t)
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
	if n, ok := networks.Load(t); ok {
		return n.(*network)
	}
	return hostnet.System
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
