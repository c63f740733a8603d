package api

import (
	"slices"
	"sync"
	"time"
)

// avoidFor is how long stale reads avoid an endpoint that did not respond.
const avoidFor = 10 * time.Second

// router chooses the endpoint for an attempt: for a stale read the first that responds, and otherwise the leader's. It learns from the
// headers of responses which node is behind each endpoint, and which node leads.
type router struct {
	// mu guards all fields. No other lock is taken while it is held.
	mu       sync.Mutex
	leaderID string
	// nodes has the node's id by endpoint. It is empty until the endpoint has responded.
	nodes []string
	// failed marks the endpoints that have not responded since the leader last changed.
	failed []bool
	// unresponsiveAt has, by endpoint, when it last failed to respond. It is zero once it has responded again.
	unresponsiveAt []time.Time
	// next is the leader's endpoint, or the one to try next in order to find the leader.
	next int
	// preferred is the endpoint that stale reads try first.
	preferred int
}

func newRouter(endpoints []string) *router {
	n := len(endpoints)
	return &router{nodes: make([]string, n), failed: make([]bool, n), unresponsiveAt: make([]time.Time, n)}
}

// first returns the endpoint for the first attempt of a call.
func (r *router) first(stale bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !stale {
		return r.next
	}
	for i := range r.unresponsiveAt {
		endpoint := (r.preferred + i) % len(r.unresponsiveAt)
		at := r.unresponsiveAt[endpoint]
		if at.IsZero() {
			return endpoint
		}
		// One call probes the endpoint. Renewing the time keeps the others from waiting there with it.
		if time.Since(at) > avoidFor {
			r.unresponsiveAt[endpoint] = time.Now()
			return endpoint
		}
	}
	return r.preferred
}

// prefer makes stale reads begin with an endpoint.
func (r *router) prefer(endpoint int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.preferred = endpoint
}

// after returns the endpoint for the attempt that follows or hedges the one at last. Among those with no attempt in flight, it takes
// the one whose last failure is longest ago. ok is false if all have one. Later calls no longer begin with last.
func (r *router) after(last int, stale bool, sentAt []time.Time) (endpoint int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.nodes {
		candidate := (last + 1 + i) % len(r.nodes)
		if sentAt[candidate].IsZero() && (!ok || r.unresponsiveAt[candidate].Before(r.unresponsiveAt[endpoint])) {
			endpoint = candidate
			ok = true
		}
	}
	if ok && !stale && r.next == last {
		r.next = endpoint
	}
	return endpoint, ok
}

// hasHeardFromNode reports whether any node has responded. It is also true for a single endpoint, where there is no choice to make.
func (r *router) hasHeardFromNode() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.nodes) == 1 || slices.ContainsFunc(r.nodes, func(id string) bool { return id != "" })
}

// nodeAt returns the id of the node at an endpoint, or "" if that has never responded.
func (r *router) nodeAt(endpoint int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[endpoint]
}

// avoidedLeader returns the leader's endpoint, if that has failed to respond and has not responded since.
func (r *router) avoidedLeader() (endpoint int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	endpoint = slices.Index(r.nodes, r.leaderID)
	return endpoint, r.leaderID != "" && endpoint >= 0 && r.failed[endpoint]
}

// markUnresponsive records that an endpoint did not respond, and steers later calls away from it.
func (r *router) markUnresponsive(endpoint int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[endpoint] = true
	r.unresponsiveAt[endpoint] = time.Now()
	for i := 1; r.failed[r.next] && i < len(r.nodes); i++ {
		r.next = (r.next + 1) % len(r.nodes)
	}
}

// recordResponse records which node has responded at an endpoint, and which node that considers the leader. If the leader's endpoint is
// not known yet, the next call tries one that has neither responded nor failed.
func (r *router) recordResponse(endpoint int, node, leader string) {
	if node == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[endpoint] = node
	r.failed[endpoint] = false
	r.unresponsiveAt[endpoint] = time.Time{}
	if leader == "" {
		return
	}
	if leader != r.leaderID {
		r.leaderID = leader
		clear(r.failed)
	}
	candidate := endpoint
	for i, id := range r.nodes {
		switch {
		case r.failed[i]:
		case id == leader:
			r.next = i
			return
		case id == "":
			candidate = i
		}
	}
	r.next = candidate
}
