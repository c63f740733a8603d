package main

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"
)

// keepingTimeStill selects the goroutines of a dump that simulated time waits for: those that run, or wait for a mutex.
func keepingTimeStill(dump []byte) (stacks [][]byte) {
	for stack := range bytes.SplitSeq(dump, []byte("\n\n")) {
		if head := headOf(stack); bytes.Contains(head, []byte("synctest bubble")) && !bytes.Contains(head, []byte("(durable)")) {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

func headOf(stack []byte) []byte {
	head, _, _ := bytes.Cut(stack, []byte("\n"))
	return head
}

func describeStandstill(dump []byte) []byte {
	stacks := bytes.Join(keepingTimeStill(dump), []byte("\n\n"))
	return fmt.Appendf(nil, "Each goroutine that simulated time was waiting for follows.\n\n%s", stacks)
}

// watchForStandstill ends the process once simulated time waits for nothing but mutexes. Their holders wait for time, so that is for
// ever, however busy the machine is.
func watchForStandstill() {
	const lookEvery, dumpBytes = 4 * time.Second, 16 << 20
	canGoOn := func(stack []byte) bool { return !bytes.Contains(headOf(stack), []byte("Mutex.")) }
	for range time.Tick(lookEvery) {
		dump := make([]byte, dumpBytes)
		dump = dump[:runtime.Stack(dump, true)]
		if stacks := keepingTimeStill(dump); len(stacks) > 0 && !slices.ContainsFunc(stacks, canGoOn) {
			fmt.Fprintf(os.Stderr, "A mutex is held by a goroutine that waits for time. %s\n", describeStandstill(dump))
			os.Exit(1)
		}
	}
}
