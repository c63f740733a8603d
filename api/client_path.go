package api

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// pathState is what a check of the path to an endpoint has found.
type pathState int

const (
	notCutOff    pathState = iota // the endpoint responds, or no other way to the leader works either
	nodeCutOff                    // it does not respond, while the leader responds through another endpoint
	leaderCutOff                  // likewise, and it is the leader's own
)

// pathChecks has one check of an endpoint in progress at a time, which all calls share.
type pathChecks struct {
	mu      sync.Mutex
	running map[int]*pathCheck // by endpoint
	last    map[int]pathState
}

type pathCheck struct {
	done  chan struct{}
	state pathState // set before done is closed
}

// awaitPath returns notCutOff once ctx has ended.
func (c *Client) awaitPath(ctx context.Context, endpoint int) pathState {
	check, _ := c.startPathCheck(endpoint)
	if wake.Wait(ctx, check.done) != nil {
		return notCutOff
	}
	return check.state
}

// startPathCheck returns the check in progress, and the result of the one before.
func (c *Client) startPathCheck(endpoint int) (*pathCheck, pathState) {
	p := &c.paths
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running[endpoint] == nil {
		check := &pathCheck{done: make(chan struct{})}
		p.running[endpoint] = check
		go func() {
			defer close(check.done)
			check.state = c.checkPath(endpoint)
			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.running, endpoint)
			p.last[endpoint] = check.state
		}()
	}
	return p.running[endpoint], p.last[endpoint]
}

// cutOffLeader returns the leader's endpoint if the last check found it cut off, and otherwise nothing. It never waits. While
// calls avoid that endpoint it starts another check, whose success leads them back there.
func (c *Client) cutOffLeader() string {
	if endpoint, ok := c.route.avoidedLeader(); ok {
		if _, last := c.startPathCheck(endpoint); last == leaderCutOff {
			return c.config.Endpoints[endpoint]
		}
	}
	return ""
}

// checkPath races a stale read at the endpoint against linearizable reads at the others. A leader that is merely slow wins
// that race, because the direct read costs it less and saves a hop. It gets twice the time, and the usual silence on top.
func (c *Client) checkPath(endpoint int) pathState {
	ctx, cancel := context.WithTimeout(context.Background(), c.config.AttemptTimeout)
	defer cancel()
	began := time.Now()
	go func() {
		if _, err := c.ping(ctx, endpoint, raftnode.Stale); !errors.Is(err, ErrNoAnswer) {
			cancel()
		}
	}()
	leader := c.pingLeaderAround(ctx, endpoint)
	if sleep.For(ctx, time.Since(began)+c.silence) != nil || leader == "" {
		return notCutOff
	}
	c.route.lost(endpoint)
	if leader == c.route.nodeAt(endpoint) {
		return leaderCutOff
	}
	return nodeCutOff
}

// pingLeaderAround returns the id of the leader that responds through any other endpoint; empty if none does.
func (c *Client) pingLeaderAround(ctx context.Context, avoided int) string {
	leaders := make(chan string, len(c.config.Endpoints))
	for endpoint := range c.config.Endpoints {
		go func() {
			var leader string
			if endpoint != avoided {
				if info, err := c.ping(ctx, endpoint, raftnode.Linearizable); err == nil {
					leader = info.Leader
				}
			}
			leaders <- leader
		}()
	}
	for range c.config.Endpoints {
		if leader := <-leaders; leader != "" {
			return leader
		}
	}
	return ""
}

// ping makes the cheapest read there is.
func (c *Client) ping(ctx context.Context, endpoint int, level raftnode.Level) (Info, error) {
	body, err := encodeRequest(c.config.Format, &ops.GetLogInfoRequest{})
	if err != nil {
		return Info{}, err
	}
	query := protocol.QueryOf(raftnode.ReadOptions{Level: level})
	_, info, err := c.attempt(ctx, endpoint, &call{verb: verbs["get-log-info"], query: query, body: body})
	return info, err
}
