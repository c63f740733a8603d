package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// A write that is not repeatable waits for the node that it was sent to. If only the path to that node has gone silent, a
// broker would wait for the whole AttemptTimeout while the cluster works. So a Remote checks the path, and gives the write up.

// errCutOff ends an attempt whose network path is broken.
//
// A write that is not idempotent must wait for the node that it was sent to. If only the path to that node has failed, a broker would
// wait for the whole AttemptTimeout although the cluster works. So a Remote checks the path, and abandons the attempt.
var errCutOff = errors.New("this endpoint is not responding, but the leader responds through another endpoint")

// isFenced reports whether the control plane protects a write against duplicates and reordering: it is applied at most once, and
// changes nothing if it arrives after the caller's later writes.
func isFenced(req ops.Request) bool {
	switch r := req.(type) {
	// Commits have sequence numbers. But a delayed transactional one could join the producer's next transaction, unless it names its
	// own.
	case *ops.CommitOffsetsRequest:
		return !slices.ContainsFunc(r.Commits, func(c ops.OffsetCommit) bool {
			return c.TransactionalID != "" && !c.AddsGroup && !c.ChecksNumber
		})
	case *ops.PutGroupRequest:
		return r.Sequence != 0
	case *ops.EndTransactionRequest:
		return true
	}
	return false
}

// rejectsOffsets reports whether a response rejects an offset commit. If that is the response to a retry, it does not prove that the
// first attempt had no effect.
func rejectsOffsets(answer any) bool {
	response, ok := answer.(*ops.CommitOffsetsResponse)
	return ok && slices.ContainsFunc(response.Commits, func(c ops.CommittedOffsets) bool { return c.Error != ops.None })
}

// attemptUnlessCutOff is attempt, but fails early with errCutOff if the path to the endpoint is broken.
func (c *Client) attemptUnlessCutOff(ctx context.Context, endpoint int, cl *call) (any, Info, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// Invariant: an abandoned write never takes effect after the caller's next write, which it could undo. A fenced write is safe in
	// any order. Any other is abandoned only after maxTransit, by when the leader has either proposed it or would reject it as delayed.
	// It is never abandoned at a follower, which could still forward it later.
	delay := c.silence
	isLost := func(path pathState) bool { return path == leaderCutOff || (path == nodeCutOff && cl.repeatable) }
	if !cl.repeatable {
		delay += maxTransit
	}
	overdue := time.AfterFunc(delay, func() {
		for !isLost(c.awaitPath(ctx, endpoint)) {
			if sleep.For(ctx, c.silence) != nil {
				return
			}
		}
		cancel(errCutOff)
	})
	defer overdue.Stop()
	response, info, err := c.attempt(ctx, endpoint, cl)
	if errors.Is(err, ErrNoAnswer) && !isConnectFailure(err) && errors.Is(context.Cause(ctx), errCutOff) {
		err = noResponseError(cl, errCutOff)
	}
	return response, info, err
}
