package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

// A write that is not repeatable waits for the node that it was sent to. If only the path to that node has gone silent, a
// broker would wait for the whole AttemptTimeout while the cluster works. So a Remote checks the path, and gives the write up.

var errCutOff = errors.New("this endpoint is silent, while the leader responds through another")

// isFenced reports whether a write is applied once, and changes nothing if it arrives after the caller's later writes.
func isFenced(req ops.Request) bool {
	switch r := req.(type) {
	case *ops.CommitOffsetsRequest: // by their sequence, unless they could join the producer's next transaction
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

// rejectsOffsets reports whether a response says that a commit had no effect. That of a repeat cannot speak for the first attempt.
func rejectsOffsets(answer any) bool {
	response, ok := answer.(*ops.CommitOffsetsResponse)
	return ok && slices.ContainsFunc(response.Commits, func(c ops.CommittedOffsets) bool { return c.Error != ops.None })
}

// attemptUnlessCutOff is an attempt that ends early, with errCutOff, if the path to the endpoint is lost.
func (c *Client) attemptUnlessCutOff(ctx context.Context, endpoint int, cl *call) (any, Info, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The caller's next write must not be overtaken by this one. Unless this one is fenced, it therefore waits until the
	// leader has either proposed it, or would reject it as delayed. A node that does not lead could still forward it later.
	patience := c.silence
	isLost := func(path pathState) bool { return path == leaderCutOff || (path == nodeCutOff && cl.fenced) }
	if !cl.fenced {
		patience += maxTransit
	}
	overdue := time.AfterFunc(patience, func() {
		for !isLost(c.awaitPath(ctx, endpoint)) {
			if sleep.For(ctx, c.silence) != nil {
				return
			}
		}
		cancel(errCutOff)
	})
	defer overdue.Stop()
	answer, info, err := c.attempt(ctx, endpoint, cl)
	if errors.Is(err, ErrNoAnswer) && !unreached(err) && errors.Is(context.Cause(ctx), errCutOff) {
		err = unansweredError(cl, errCutOff)
	}
	return answer, info, err
}
