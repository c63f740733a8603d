package api

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
)

// A broker in a node cannot reach another cluster, and its calls cannot wait in a socket while it makes later ones.
// Over HTTP both can happen, so each call of a Remote names its cluster, and the time at which it was sent.

// maxTransit is how long a write may be on its way to a node. With the 10 s that a node waits for an outcome it is below
// the time after which the caller gives up, and may send a later write that this one must not overwrite.
const maxTransit = 4 * time.Second

// nodeClock is the monotonic clock of one server. No other clock is compared with it.
type nodeClock struct {
	id     string
	origin time.Time
}

func newNodeClock() nodeClock { return nodeClock{rand.Text()[:8], time.Now()} }

// now is the clock's reading as a header has it.
func (c nodeClock) now() string {
	return c.id + ":" + strconv.FormatInt(time.Since(c.origin).Milliseconds(), 10)
}

// clockOf is the clock that has just shown a reading; its id is empty if that is none.
func clockOf(reading string) nodeClock {
	id, text, _ := strings.Cut(reading, ":")
	ms, err := strconv.ParseUint(text, 10, 42)
	if err != nil {
		return nodeClock{}
	}
	return nodeClock{id, time.Now().Add(-time.Duration(ms) * time.Millisecond)}
}

// refuseDelayed refuses a request that names the time of its sending on this server's clock, if that is long ago.
func (s *Server) refuseDelayed(r *http.Request) *ops.Error {
	sent := r.Header.Get(protocol.HeaderClock)
	if sent == "" {
		return nil
	}
	if c := clockOf(sent); c.id == s.clock.id && c.origin.Sub(s.clock.origin) > maxTransit {
		return ops.Errorf(ops.NoLeader, "the request took more than %s to reach this node; nothing was proposed", maxTransit)
	}
	return nil
}

// checkCluster takes the cluster's id out of a request's query, and refuses that of another cluster.
func (s *Server) checkCluster(w http.ResponseWriter, r *http.Request) error {
	const prefix = protocol.ParamCluster + "="
	if !strings.Contains(r.URL.RawQuery, prefix) {
		return nil
	}
	own, foreign := s.embedded.clusterID(), false
	r.URL.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(r.URL.RawQuery, "&"), func(param string) bool {
		id, ok := strings.CutPrefix(param, prefix)
		foreign = foreign || ok && (id != own || own == "")
		return ok
	}), "&")
	w.Header().Set(protocol.HeaderCluster, cmp.Or(own, noCluster))
	if foreign {
		return ops.Errorf(ops.NoLeader, "%s: this node belongs to cluster %s", protocol.ParamCluster, cmp.Or(own, noCluster))
	}
	return nil
}

// noCluster is what a node says that is not part of one yet.
const noCluster = "none"

// pin ties a Client to one cluster. A nil pin does nothing.
type pin struct {
	mu      sync.Mutex
	cluster string
	clocks  map[int]nodeClock // by endpoint
}

func (p *pin) clusterID() string {
	if p == nil {
		return ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cluster
}

// fix names the cluster, unless that was done.
func (p *pin) fix(cluster string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cluster = cmp.Or(p.cluster, cluster)
}

// mark names the cluster in the query, because earlier releases refuse an unknown parameter and ignore a header.
func (p *pin) mark(req *http.Request) {
	if cluster := p.clusterID(); cluster != "" {
		req.URL.RawQuery = strings.TrimSuffix(protocol.ParamCluster+"="+cluster+"&"+req.URL.RawQuery, "&")
	}
}

// stamp names the time by the clock of the node that last answered at the endpoint.
func (p *pin) stamp(req *http.Request, endpoint int) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if clock, ok := p.clocks[endpoint]; ok {
		req.Header.Set(protocol.HeaderClock, clock.now())
	}
}

// Why a node is none for a Remote.
var (
	errOtherCluster = errors.New("the control plane is of another cluster")
	errTooOld       = errors.New("the control plane is too old")
)

// check returns an error for the answer of a node that is not of the cluster. Such a node has done nothing.
func (p *pin) check(resp *http.Response, endpoint int) error {
	own, theirs, host := p.clusterID(), resp.Header.Get(protocol.HeaderCluster), resp.Request.URL.Host
	switch {
	case own == "" || resp.Header.Get(protocol.HeaderNode) == "":
		return nil
	case theirs == "":
		return tooOldNode(host)
	case theirs == noCluster:
		return fmt.Errorf("the node at %s is not part of a cluster yet", host)
	case theirs != own:
		return fmt.Errorf("%w: %s belongs to cluster %s, and this broker to %s; correct the endpoints, or restart the broker to join that cluster",
			errOtherCluster, host, theirs, own)
	}
	if clock := clockOf(resp.Header.Get(protocol.HeaderClock)); clock.id != "" {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.clocks[endpoint] = clock
	}
	return nil
}

func tooOldNode(host string) error {
	return fmt.Errorf("%w: the node at %s does not support brokers without disks; upgrade all nodes, then run cpnode cluster upgrade", errTooOld, host)
}
