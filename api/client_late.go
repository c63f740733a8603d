package api

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// setsTopicConfig reports whether a write overwrites the config of a topic. It is retried and hedged, but nothing in it tells the
// control plane that an attempt is out of date.
func setsTopicConfig(req ops.Request) bool {
	r, ok := req.(*ops.CreateTopicsRequest)
	return ok && slices.ContainsFunc(r.Topics, func(t ops.CreateTopic) bool { return len(t.Config) > 0 || len(t.Unset) > 0 })
}

// awaitOtherAttempts is for a call of which one attempt has succeeded. If another one may still be on its way, and could undo the
// caller's next write, it holds the success back until a node would reject that attempt as delayed.
//
// That covers the way to a node. It does not cover a node that has accepted the attempt in time, and forwards it to the leader late.
func (r *retries) awaitOtherAttempts(ctx context.Context) error {
	hasOtherAttempt := r.unknown != nil || r.inFlight > 1 // the one that has succeeded still counts
	if !r.call.mayUndoLater || !hasOtherAttempt {
		return nil
	}
	// The further silence lets a node propose an attempt that it has accepted at the last moment.
	if err := sleep.For(ctx, time.Until(r.lastSentAt.Add(maxTransit+r.client.silence))); err != nil {
		return withContextError(ctx, ops.Errorf(ops.OutcomeUnknown, "the write was applied, but another attempt may apply it again"))
	}
	return nil
}
