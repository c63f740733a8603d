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

// pin ties the Client of a Remote to one cluster, and stamps its writes with their time. pin.go says why. A nil pin does nothing.
type pin struct {
	// mu guards the fields below. No other lock is taken while it is held.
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

// setCluster sets the cluster's id. Only the first call has an effect.
func (p *pin) setCluster(cluster string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cluster = cmp.Or(p.cluster, cluster)
}

// addClusterID adds the cluster's id to the query of a request.
func (p *pin) addClusterID(req *http.Request) {
	if cluster := p.clusterID(); cluster != "" {
		req.URL.RawQuery = strings.TrimSuffix(protocol.ParamCluster+"="+cluster+"&"+req.URL.RawQuery, "&")
	}
}

// addSendTime adds the current time to a request, by the clock of the node that last responded at the endpoint. The node rejects a
// write that has taken longer than maxTransit.
func (p *pin) addSendTime(req *http.Request, endpoint int) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if clock, ok := p.clocks[endpoint]; ok {
		req.Header.Set(protocol.HeaderClock, clock.now())
	}
}

// The reasons for which a Remote cannot use a node.
var (
	errOtherCluster = errors.New("the control plane is of another cluster")
	errTooOld       = errors.New("the control plane is too old")
)

// checkResponse returns an error if a response comes from a node outside the pinned cluster, which has then not executed the call.
// Otherwise it records the node's clock for addSendTime.
func (p *pin) checkResponse(resp *http.Response, endpoint int) error {
	own := p.clusterID()
	theirs := resp.Header.Get(protocol.HeaderCluster)
	host := resp.Request.URL.Host
	switch {
	case own == "" || resp.Header.Get(protocol.HeaderNode) == "":
		return nil
	case theirs == "":
		return fmt.Errorf("the response of %s does not identify its cluster; check the endpoints", host)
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
