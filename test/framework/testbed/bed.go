// Package testbed starts nodes, brokers without disks and their clients for a test, and closes them when it ends.
//
//	func TestSomething(t *testing.T) {
//		testbed.Run(t, func(t *testbed.Bed) {
//			node := t.StartReadyNode(t.NodeConfig())
//			client := t.Kafka(node.Addresses().Kafka.Advertised)
//			...
//		})
//	}
//
// Time and network are simulated, and the files are real. Package simtime has the rules that follow from that.
package testbed

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const (
	// simulatedPatience bounds one wait. Only the product's own timers count against it.
	simulatedPatience = 30 * time.Second
	// realPatience must also cover the stalls of a busy machine.
	realPatience = 5 * time.Minute
	// waitsPerTest is how many times the patience a whole test may take.
	waitsPerTest = 6

	pollInterval = 5 * time.Millisecond
)

// Bed is a test with the network on which its servers and clients run.
type Bed struct {
	*testing.T
	// HTTP is a client on that network.
	HTTP *http.Client

	network  hostnet.Network
	patience time.Duration
	ctx      context.Context
}

// Run runs a test on simulated time. As for simtime.Run, the test must not be parallel, and cannot have subtests.
func Run(t *testing.T, test func(*Bed)) {
	t.Helper()
	simtime.Run(t, func(t *testing.T) { test(newBed(t, simulatedPatience)) })
}

// RunReal runs a test on real time and sockets, in parallel with others. It is for the parts of the product that dial by
// themselves, such as the client of an OAuth provider.
func RunReal(t *testing.T, test func(*Bed)) {
	t.Helper()
	t.Parallel()
	test(newBed(t, realPatience))
}

func newBed(t *testing.T, patience time.Duration) *Bed {
	ctx, cancel := context.WithTimeout(t.Context(), waitsPerTest*patience)
	t.Cleanup(cancel)
	return &Bed{T: t, HTTP: simtime.HTTPClient(t), network: simtime.Network(t), patience: patience, ctx: ctx}
}

// Context ends with the test, or when the test has taken too long. A call that would wait for ever then fails at its own line.
func (b *Bed) Context() context.Context { return b.ctx }

// Eventually waits until a condition holds. It calls holds on the test's goroutine, so that may fail the test too.
func (b *Bed) Eventually(what string, holds func() bool) {
	b.Helper()
	if !holdsWithin(b.patience, holds) {
		b.Fatalf("waited %s in vain for: %s", b.patience, what)
	}
}

// Never fails the test if a condition holds at some point within a duration.
func (b *Bed) Never(what string, within time.Duration, holds func() bool) {
	b.Helper()
	if holdsWithin(within, holds) {
		b.Fatalf("this must not happen: %s", what)
	}
}

func holdsWithin(limit time.Duration, holds func() bool) bool {
	began := time.Now()
	for !holds() {
		if time.Since(began) >= limit {
			return false
		}
		time.Sleep(pollInterval)
	}
	return true
}
