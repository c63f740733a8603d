package api

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
)

// pathState is the result of checking the network path to an endpoint.
type pathState int

const (
	notCutOff    pathState = iota // the endpoint responds, or no other way to the leader works either
	nodeCutOff                    // the endpoint does not respond, while the leader responds through another endpoint
	leaderCutOff                  // the same, and the endpoint is the leader's own
)

// pathChecks runs at most one check of each endpoint at a time. All calls share its result, so a broken path does not multiply the load
// on the other nodes.
type pathChecks struct {
	// mu guards both maps, which are by endpoint. No other lock is taken while it is held.
	mu      sync.Mutex
	running map[int]*pathCheck // by endpoint
	last    map[int]pathState
}

type pathCheck struct {
	done  chan struct{}
	state pathState // set before done is closed
}

// awaitPath checks the path to an endpoint, and waits for the result. It returns notCutOff if ctx ends first.
func (c *Client) awaitPath(ctx context.Context, endpoint int) pathState {
	check, _ := c.startPathCheck(endpoint)
	if wake.Wait(ctx, check.done) != nil {
		return notCutOff
	}
	return check.state
}

// startPathCheck starts a check of an endpoint unless one is in progress. It returns that check, and the result of the previous one.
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

// checkPath races a stale read at the endpoint against linearizable reads through the other endpoints. The path counts as broken only
// if the leader responds through another endpoint while the direct read stays silent.
//
// A leader that is merely slow wins that race, because the direct read costs it less and saves a hop. To be sure, the direct read gets
// twice the time that the detour took, and c.silence on top.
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
	c.route.markUnresponsive(endpoint)
	if leader == c.route.nodeAt(endpoint) {
		return leaderCutOff
	}
	return nodeCutOff
}

// pingLeaderAround returns the id of the leader if it responds through any endpoint but the avoided one, and otherwise "".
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

// ping checks that an endpoint serves reads at the given level, and returns the response's Info, which names the leader. It sends
// the cheapest read there is: a get-log-info of no logs.
func (c *Client) ping(ctx context.Context, endpoint int, level raftnode.Level) (Info, error) {
	body, err := encodeRequest(c.config.Format, &ops.GetLogInfoRequest{})
	if err != nil {
		return Info{}, err
	}
	query := protocol.QueryOf(raftnode.ReadOptions{Level: level})
	_, info, err := c.attempt(ctx, endpoint, &call{verb: verbs["get-log-info"], query: query, body: body})
	return info, err
}
