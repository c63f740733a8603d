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

// A request over HTTP costs more than the commit in it. So only a few are under way to one node, and the commits that
// come meanwhile share the next. To its caller that is an attempt like any other, with its own retries.
const (
	maxCommitRequests = 4
	// coalesceAbove is how many commits may be under way without any waiting: so few are held up by the disk, not by HTTP.
	coalesceAbove = 8
	// coalesceMaxBytes is the largest body that waits for others: for larger ones the request hardly counts.
	coalesceMaxBytes = 16 << 10
	// coalescePause is how long a node is sent single commits after it has refused several, as older releases do.
	coalescePause = time.Minute
)

// coalescer combines concurrent commits to one endpoint into fewer requests.
type coalescer struct {
	commits atomic.Int32

	mu       sync.Mutex
	requests int // in flight
	waiting  []*queuedCommit
	refused  time.Time
}

// queuedCommit is an attempt that shares a request.
type queuedCommit struct {
	ctx  context.Context
	body []byte
	done chan outcome // of one element; closed where the attempt must go alone
}

// ask is attempt, but for commits, which may go together. An HTTP client of the caller's sees each call by itself.
func (c *Client) ask(ctx context.Context, endpoint int, cl *call) (any, Info, error) {
	if cl.verb.name != commitFileName || len(cl.body) > coalesceMaxBytes || c.config.HTTP != nil {
		return c.attempt(ctx, endpoint, cl)
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.AttemptTimeout)
	defer cancel()
	g := &c.coalescers[endpoint]
	g.commits.Add(1)
	defer g.commits.Add(-1)
	r := g.enter(ctx, cl.body)
	if r == nil {
		defer c.finishRequest(endpoint)
		return c.attempt(ctx, endpoint, cl)
	}
	select {
	case o, answered := <-r.done:
		if !answered {
			return c.attempt(ctx, endpoint, cl)
		}
		return o.answer, o.info, o.err
	case <-ctx.Done():
		c.lost(ctx, endpoint)
		if g.withdraw(r) {
			return nil, Info{}, &NoAnswerError{ops.NoLeader, ctx.Err()}
		}
		return nil, Info{}, unansweredError(cl, ctx.Err())
	}
}

// enter returns nil if the commit may be sent at once, and counts its request. Otherwise it queues the commit.
func (g *coalescer) enter(ctx context.Context, body []byte) *queuedCommit {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.requests < maxCommitRequests || (len(g.waiting) == 0 && g.commits.Load() <= coalesceAbove) || time.Since(g.refused) < coalescePause {
		g.requests++
		return nil
	}
	r := &queuedCommit{ctx, body, make(chan outcome, 1)}
	g.waiting = append(g.waiting, r)
	return r
}

// withdraw says whether the commit was not sent, and now never will be.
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
	for (len(g.waiting) > 0 && g.requests < maxCommitRequests) || len(g.waiting) >= maxFilesAtOnce { // a full request waits for nothing
		queued := slices.Clone(g.waiting[:min(len(g.waiting), maxFilesAtOnce)])
		g.waiting = slices.Delete(g.waiting, 0, len(queued))
		g.requests++
		go func() {
			defer c.finishRequest(endpoint)
			c.sendCoalesced(endpoint, queued)
		}()
	}
}

// sendCoalesced makes one request, which ends when nobody waits for it any more.
func (c *Client) sendCoalesced(endpoint int, queued []*queuedCommit) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var gone atomic.Int32
	bodies := make([][]byte, len(queued))
	for i, r := range queued {
		bodies[i] = r.body
		defer context.AfterFunc(r.ctx, func() {
			if int(gone.Add(1)) == len(queued) {
				cancel()
			}
		})()
	}
	cl := &call{verb: verbs[commitFilesName], body: wire.JoinList(c.config.Format, "files", bodies)}
	answer, info, err := c.attempt(ctx, endpoint, cl)
	if err == nil && len(answer.(*CommitFilesResponse).Files) != len(queued) {
		err = unansweredError(cl, errors.New("the response has a different number of files than the request"))
	}
	alone := c.coalescers[endpoint].needsSingleCommits(err)
	for i, r := range queued {
		switch {
		case alone:
			close(r.done)
		case err != nil:
			r.done <- outcome{info: info, err: err}
		default:
			r.done <- answer.(*CommitFilesResponse).Files[i].outcome(info)
		}
	}
}

// needsSingleCommits says whether nothing was done, for a reason that need not hold for each commit by itself.
func (g *coalescer) needsSingleCommits(err error) bool {
	switch protocol.CodeOf(err) {
	case ops.UnknownOperation, ops.UnsupportedFeatureLevel, ops.RequestTooLarge:
		g.mu.Lock()
		defer g.mu.Unlock()
		g.refused = time.Now()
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
	return outcome{answer: &f.CommitFileResponse, info: info}
}
