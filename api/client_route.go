package api

import (
	"slices"
	"sync"
	"time"
)

// forgiven is how long an endpoint that gave no answer is asked last.
const forgiven = 10 * time.Second

// router chooses the endpoint to ask: for a stale read the first one that answers, else that
// of the leader. Which node an endpoint is shows in its answers.
type router struct {
	mu       sync.Mutex
	leaderID string
	nodes    []string    // ids by endpoint, empty until it has answered
	failed   []bool      // by endpoint: it did not answer under this leader
	lostAt   []time.Time // by endpoint: when it did not answer, zero since it has
	next     int         // the endpoint that leads, or is asked to find out
	home     int         // the endpoint that stale reads try first
}

func newRouter(endpoints []string) *router {
	n := len(endpoints)
	return &router{nodes: make([]string, n), failed: make([]bool, n), lostAt: make([]time.Time, n)}
}

// first is the endpoint that a call begins with.
func (r *router) first(stale bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !stale {
		return r.next
	}
	for i := range r.lostAt {
		endpoint := (r.home + i) % len(r.lostAt)
		at := r.lostAt[endpoint]
		if at.IsZero() {
			return endpoint
		}
		if time.Since(at) > forgiven { // one call finds out, and the others do not wait with it
			r.lostAt[endpoint] = time.Now()
			return endpoint
		}
	}
	return r.home
}

// prefer has stale reads begin with an endpoint.
func (r *router) prefer(endpoint int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.home = endpoint
}

// after is the endpoint to ask after or beside the last one, and none of those that are being
// asked: ok is false where all are. Calls that come later do not begin with the last one.
func (r *router) after(last int, stale bool, asked []time.Time) (endpoint int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.nodes {
		candidate := (last + 1 + i) % len(r.nodes)
		if asked[candidate].IsZero() && (!ok || r.lostAt[candidate].Before(r.lostAt[endpoint])) {
			endpoint = candidate
			ok = true
		}
	}
	if ok && !stale && r.next == last {
		r.next = endpoint
	}
	return endpoint, ok
}

// heard says whether a node has answered, or there is only one to ask.
func (r *router) heard() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.nodes) == 1 || slices.ContainsFunc(r.nodes, func(id string) bool { return id != "" })
}

// nodeAt is the id of the node at the endpoint; empty until it has answered.
func (r *router) nodeAt(endpoint int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[endpoint]
}

// avoidedLeader is the leader's endpoint, if that has failed to answer and has not answered since.
func (r *router) avoidedLeader() (endpoint int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	endpoint = slices.Index(r.nodes, r.leaderID)
	return endpoint, r.leaderID != "" && endpoint >= 0 && r.failed[endpoint]
}

// lost takes in that the endpoint did not answer.
func (r *router) lost(endpoint int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed[endpoint], r.lostAt[endpoint] = true, time.Now()
	for i := 1; r.failed[r.next] && i < len(r.nodes); i++ {
		r.next = (r.next + 1) % len(r.nodes)
	}
}

// learn takes in that the endpoint is this node, which takes that one for the
// leader. While it is not known where the leader is, an endpoint that has neither
// answered nor failed is asked next.
func (r *router) learn(endpoint int, node, leader string) {
	if node == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[endpoint], r.failed[endpoint], r.lostAt[endpoint] = node, false, time.Time{}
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
