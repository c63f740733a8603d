package simtime

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// errorRecorder collects a test's errors instead of failing the test.
type errorRecorder struct {
	testing.TB
	errors []string
}

func (r *errorRecorder) Errorf(format string, args ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, args...))
}

// leaksOf runs a simulation, and returns what the leak check reports.
func leaksOf(t *testing.T, simulation func()) []string {
	recorder := &errorRecorder{TB: t}
	func() {
		leaks := &leakCheck{t: recorder}
		defer leaks.report()
		synctest.Test(t, func(*testing.T) {
			leaks.bubble = currentBubble()
			simulation()
		})
	}()
	return recorder.errors
}

func blockForever() { <-make(chan struct{}) }

func TestLeakCheckListsOnlyTheGoroutinesOfItsSimulation(t *testing.T) {
	for range 2 {
		leaks := leaksOf(t, func() { go blockForever() })
		require.Len(t, leaks, 1)
		require.Contains(t, leaks[0], "simtime.blockForever")
	}
	require.Empty(t, leaksOf(t, func() {}))
}

func TestLeakCheckPassesOnADeadlock(t *testing.T) {
	require.Panics(t, func() { leaksOf(t, blockForever) })
}
