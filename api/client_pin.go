package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/api/internal/protocol"
)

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
	own := p.clusterID()
	theirs := resp.Header.Get(protocol.HeaderCluster)
	host := resp.Request.URL.Host
	switch {
	case own == "" || resp.Header.Get(protocol.HeaderNode) == "":
		return nil
	case theirs == "":
		return tooOldNode(host)
	case theirs == noCluster:
		return fmt.Errorf("the node at %s is not part of a cluster yet", host)
	case theirs != own:
		return fmt.Errorf(
			"%w: %s belongs to cluster %s, and this broker to %s; correct the endpoints, or restart the broker to join that cluster",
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
	return fmt.Errorf("%w: the node at %s does not support brokers without disks; upgrade all nodes, then run cpnode cluster upgrade",
		errTooOld, host)
}
