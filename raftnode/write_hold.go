package raftnode

import (
	"context"
	"sync/atomic"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
)

// maxWaiting is how many requests wait at once for a hand-over or an election to end. Each
// holds its body.
const maxWaiting = 1024

// held is what writes wait for while leadership is being handed over, which takes a second or
// two at most.
type held struct {
	until   atomic.Pointer[chan struct{}]
	waiting atomic.Int32
}

// holdWrites keeps writes waiting until release is called. It is refused while somebody else
// does.
func (h *held) holdWrites() (release func(), ok bool) {
	until := make(chan struct{})
	if !h.until.CompareAndSwap(nil, &until) {
		return nil, false
	}
	return func() {
		h.until.Store(nil)
		close(until)
	}, true
}

// awaitRelease waits while writes are held, or until ctx ends. The later entries of a write always do: their
// refusal would leave it half done.
func (h *held) awaitRelease(ctx context.Context, later bool) error {
	until := h.until.Load()
	if until == nil {
		return nil
	}
	defer h.waiting.Add(-1)
	if h.waiting.Add(1) > maxWaiting && !later {
		return ops.Errorf(ops.NoLeader, "leadership transfer in progress")
	}
	_ = wake.Wait(ctx, *until) // the caller looks at ctx
	return nil
}
