package raftnode

import (
	"context"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// maxWaiting bounds the number of requests that wait for a leadership transfer or an election. Each keeps its body in
// memory.
const maxWaiting = 1024

// writeGate makes writes wait during a leadership transfer, which takes a second or two at most.
type writeGate struct {
	until   atomic.Pointer[chan struct{}] // nil while writes may proceed; otherwise closed when they may again
	waiting atomic.Int32                  // requests in awaitRelease or awaitLeader
}

// holdWrites makes new proposals wait until release is called. ok is false if they are already being held.
func (h *writeGate) holdWrites() (release func(), ok bool) {
	until := make(chan struct{})
	if !h.until.CompareAndSwap(nil, &until) {
		return nil, false
	}
	return func() {
		h.until.Store(nil)
		close(until)
	}, true
}

// awaitRelease blocks while writes are held, or until ctx is done. It returns NO_LEADER if maxWaiting requests are
// already waiting, except for a continuation, whose rejection would leave a write partly applied.
func (h *writeGate) awaitRelease(ctx context.Context, isContinuation bool) error {
	until := h.until.Load()
	if until == nil {
		return nil
	}
	defer h.waiting.Add(-1)
	if h.waiting.Add(1) > maxWaiting && !isContinuation {
		return ops.Errorf(ops.NoLeader, "leadership transfer in progress")
	}
	_ = wake.Wait(ctx, *until) // the caller checks ctx
	return nil
}
