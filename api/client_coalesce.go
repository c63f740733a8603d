package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/ops"
)

// An HTTP request costs more than the commit that it carries. So the client keeps only a few commit requests in flight to each node,
// and the commits that arrive meanwhile share the next request. For its caller, a shared request is an attempt like any other, with its
// own retries.
const (
	maxCommitRequests = 4
	// coalesceAbove is how many commits may be in flight before any is queued. With so few, the disk is the bottleneck and not HTTP, so
	// queueing would only add latency.
	coalesceAbove = 8
	// coalesceMaxBytes is the largest body that is queued. For a larger one, the overhead of a request is negligible.
	coalesceMaxBytes = 16 << 10
	// coalescePause is how long a node gets only single commits after it has rejected a combined request as too large.
	coalescePause = time.Minute
)

// coalescer combines concurrent commits to one endpoint into fewer requests.
type coalescer struct {
	// commits counts those that are queued or in flight.
	commits atomic.Int32

	// mu guards the fields below. No other lock is taken while it is held.
	mu       sync.Mutex
	requests int // in flight
	waiting  []*queuedCommit
	// rejectedAt is when the node last rejected a combined request.
	rejectedAt time.Time
}

// queuedCommit is an attempt that shares a request.
type queuedCommit struct {
	ctx  context.Context
	call *call
	// done gets one outcome, or is closed if the commit must be sent on its own.
	done chan outcome
}

// attemptCoalescing is attempt, except that a small commit may share its request with others. That is off if the caller has supplied
// the HTTP client, which then expects to see each call as its own request.
func (c *Client) attemptCoalescing(ctx context.Context, endpoint int, cl *call) (any, Info, error) {
	if cl.verb.name != commitFileName || len(cl.body) > coalesceMaxBytes || c.config.HTTP != nil {
		return c.attempt(ctx, endpoint, cl)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	coalescer := &c.coalescers[endpoint]
	coalescer.commits.Add(1)
	defer coalescer.commits.Add(-1)
	queued := coalescer.enter(ctx, cl)
	if queued == nil {
		defer c.finishRequest(endpoint)
		return c.attempt(ctx, endpoint, cl)
	}
	select {
	case o, responded := <-queued.done:
		if !responded {
			return c.attempt(ctx, endpoint, cl)
		}
		return o.response, o.info, o.err
	case <-ctx.Done():
		c.noteNoResponse(ctx, endpoint)
		// A commit that never left the queue has certainly not been executed. Once it was sent, its outcome is unknown.
		if coalescer.withdraw(queued) {
			return nil, Info{}, &NoAnswerError{ops.NoLeader, ctx.Err()}
		}
		return nil, Info{}, noResponseError(cl, ctx.Err())
	}
}

// enter returns nil if the commit may be sent at once, and counts its request. Otherwise it queues the commit.
func (g *coalescer) enter(ctx context.Context, cl *call) *queuedCommit {
	g.mu.Lock()
	defer g.mu.Unlock()
	lightLoad := len(g.waiting) == 0 && g.commits.Load() <= coalesceAbove
	paused := time.Since(g.rejectedAt) < coalescePause
	if g.requests < maxCommitRequests || lightLoad || paused {
		g.requests++
		return nil
	}
	r := &queuedCommit{ctx, cl, make(chan outcome, 1)}
	g.waiting = append(g.waiting, r)
	return r
}

// withdraw removes a commit from the queue, and reports whether it was still there. If so, it is never sent.
func (g *coalescer) withdraw(r *queuedCommit) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.waiting, r)
	if i >= 0 {
		g.waiting = slices.Delete(g.waiting, i, i+1)
	}
	return i >= 0
}

// finishRequest counts a request as finished, and sends the queued commits in its place.
func (c *Client) finishRequest(endpoint int) {
	g := &c.coalescers[endpoint]
	g.mu.Lock()
	defer g.mu.Unlock()
	g.requests--
	// A request that is full is sent even beyond maxCommitRequests, since waiting could add nothing to it.
	for (len(g.waiting) > 0 && g.requests < maxCommitRequests) || len(g.waiting) >= maxFilesAtOnce {
		queued := slices.Clone(g.waiting[:min(len(g.waiting), maxFilesAtOnce)])
		g.waiting = slices.Delete(g.waiting, 0, len(queued))
		g.requests++
		go func() {
			defer c.finishRequest(endpoint)
			c.sendCoalesced(endpoint, queued)
		}()
	}
}

// sendCoalesced sends the queued commits as one commit-files request, and gives each its own outcome. The request is canceled only when
// all of its callers have given up, so that one caller's deadline does not fail the others.
func (c *Client) sendCoalesced(endpoint int, queued []*queuedCommit) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var gone atomic.Int32
	bodies := make([][]byte, len(queued))
	var inlineBytes int64
	for i, r := range queued {
		bodies[i] = r.call.body
		inlineBytes += r.call.inlineBytes
		defer context.AfterFunc(r.ctx, func() {
			if int(gone.Add(1)) == len(queued) {
				cancel()
			}
		})()
	}
	cl := &call{verb: verbs[commitFilesName], body: wire.JoinList(c.config.Format, "files", bodies), inlineBytes: inlineBytes}
	response, info, err := c.attempt(ctx, endpoint, cl)
	if err == nil && len(response.(*CommitFilesResponse).Files) != len(queued) {
		err = noResponseError(cl, errors.New("the response has a different number of files than the request"))
	}
	alone := c.coalescers[endpoint].needsSingleCommits(err)
	for i, r := range queued {
		switch {
		case alone:
			close(r.done)
		case err != nil:
			r.done <- outcome{info: info, err: err}
		default:
			r.done <- response.(*CommitFilesResponse).Files[i].outcome(info)
		}
	}
}

// needsSingleCommits reports whether a combined request was rejected as a whole, for a reason that may not apply to each of its
// commits. None was executed then, so each can be sent on its own.
func (g *coalescer) needsSingleCommits(err error) bool {
	switch protocol.CodeOf(err) {
	case ops.RequestTooLarge:
		g.mu.Lock()
		defer g.mu.Unlock()
		g.rejectedAt = time.Now()
		return true
	case ops.InvalidRequest:
		return true
	}
	return false
}

func (f *CommittedFile) outcome(info Info) outcome {
	if f.Error != ops.None {
		return outcome{info: info, err: &ops.Error{Code: f.Error, Message: f.Message}}
	}
	info.Index = uint64(f.Index)
	return outcome{response: &f.CommitFileResponse, info: info}
}
