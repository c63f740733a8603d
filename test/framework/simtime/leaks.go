package simtime

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// leakPanic is part of the panic with which synctest reports goroutines that outlive their test.
const leakPanic = "main bubble goroutine has exited"

// raftFuture is the only function in which a goroutine may stay blocked. hashicorp/raft never completes some futures after a
// shutdown, and a wait for a future cannot be canceled, so a node that is closed during a write can leave a goroutine there.
const raftFuture = "hashicorp/raft.(*deferError).Error"

// bubbleInHeader matches the first line of a stack, such as "goroutine 7 [select (durable), synctest bubble 2]:".
var bubbleInHeader = regexp.MustCompile(`^goroutine .*synctest bubble (\d+)`)

// leakCheck fails a test whose simulation has leaked goroutines.
type leakCheck struct {
	t      testing.TB
	bubble string // the simulation's id in stack dumps
}

// report must be deferred. It turns synctest's panic into a failure of the test, which lists the leaked goroutines.
func (c *leakCheck) report() {
	cause := recover()
	if cause == nil {
		return
	}
	blocked := stacksInBubble(c.bubble)
	// Without stacks the format of the dump has changed, and the leak must not pass unnoticed.
	if !strings.Contains(fmt.Sprint(cause), leakPanic) || len(blocked) == 0 {
		panic(cause)
	}
	for _, stack := range blocked {
		if !strings.Contains(stack, raftFuture) {
			c.t.Errorf("a goroutine is still blocked %s after the end of the test:\n%s", windDown, stack)
		}
	}
}

// currentBubble returns the id of the calling goroutine's simulation.
func currentBubble() string { return bubbleOf(dumpStacks(false)) }

// stacksInBubble returns the stacks of one simulation's goroutines. The process may still have goroutines of earlier simulations.
func stacksInBubble(bubble string) (stacks []string) {
	for stack := range strings.SplitSeq(dumpStacks(true), "\n\n") {
		if bubbleOf(stack) == bubble {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// bubbleOf returns the id of a stack's simulation, or an empty string for a goroutine on real time.
func bubbleOf(stack string) string {
	match := bubbleInHeader.FindStringSubmatch(stack)
	if match == nil {
		return ""
	}
	return match[1]
}

// dumpStacks is runtime.Stack with a buffer that is large enough.
func dumpStacks(all bool) string {
	for size := 64 << 10; ; size *= 4 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, all); n < size {
			return string(buffer[:n])
		}
	}
}
