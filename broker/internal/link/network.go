package link

import (
	"context"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// Brokers is what a Network needs to know of the cluster.
type Brokers interface {
	// Alive reports whether a broker is in service with that epoch.
	Alive(id int32, epoch int64) bool
	// HasPeerKey reports whether a public key is that of a known broker.
	HasPeerKey(public string) bool
}

const (
	// pathCheckInterval is the least time between two checks of a path.
	pathCheckInterval = time.Second
	// pathFailureTTL is how long a failed dial is remembered. It is longer than a check takes, so that no request waits again
	// for a path that stays broken.
	pathFailureTTL = 10 * time.Second
)

// Network is one broker's end of all links. It is safe for concurrent use.
//
// A link whose packets are dropped looks like a JoinGroup that waits. So a broker whose response is late is dialed anew, once for
// all links. While that fails, requests for that broker fail at once, and their clients go back to the load balancer.
type Network struct {
	ctx     context.Context // of the checks in the background
	key     *peerlink.Key
	brokers Brokers

	// mu guards paths and the results in them. It is not held during a dial. The locks of brokers come after it.
	mu    sync.Mutex
	paths map[int32]*path
}

// path is the result of the latest attempt to reach another broker. to and addr never change.
type path struct {
	to        cluster.Broker
	addr      string
	checking  bool // a dial is in progress in the background
	checkedAt time.Time
	err       error
}

// NewNetwork returns a network in which this broker identifies itself by key. The end of ctx ends its checks in the background.
func NewNetwork(ctx context.Context, key *peerlink.Key, brokers Brokers) *Network {
	return &Network{ctx: ctx, key: key, brokers: brokers, paths: map[int32]*path{}}
}

// Accept completes a link whose preface has been read from socket. It returns the connection on which the requests arrive, and the
// client whom the other broker names. The caller closes socket after an error.
func (n *Network) Accept(ctx context.Context, socket net.Conn) (net.Conn, *Client, error) {
	client := &Client{}
	secured, err := n.key.Accept(ctx, socket, n.brokers.HasPeerKey, client)
	if err != nil {
		return nil, nil, err
	}
	// A broker may speak for any Kafka client, but must not gain the permissions of the owner or of a node that way.
	if client.User.Kind == access.Owner || client.User.Kind == access.Node {
		return nil, nil, fmt.Errorf("no Kafka client is %s", client.User.Principal())
	}
	return secured, client, nil
}

// Probe dials a broker at its peer address, and records and returns the result.
func (n *Network) Probe(ctx context.Context, to *cluster.Broker) error {
	err := n.dialAndClose(ctx, to, to.PeerAddr)
	n.record(to, to.PeerAddr, err)
	return err
}

// Unreachable describes the broker in service with the lowest ID whose last dial has failed, or returns nil. It has all such
// brokers dialed again in the background.
func (n *Network) Unreachable() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	var first *path
	for id, p := range n.paths {
		if p.err == nil || !n.brokers.Alive(id, p.to.Epoch) {
			continue
		}
		n.startCheckLocked(p)
		if first == nil || id < first.to.ID {
			first = p
		}
	}
	if first == nil {
		return nil
	}
	return fmt.Errorf("it cannot reach broker %d at %s: %w", first.to.ID, first.addr, first.err)
}

// dial opens a link's connection and records the result, unless a recent dial of that broker has failed.
func (n *Network) dial(ctx context.Context, to *cluster.Broker, addr string, client *Client) (net.Conn, error) {
	if err := n.recentFailure(to, addr, false); err != nil {
		return nil, err
	}
	socket, err := n.key.Dial(ctx, addr, to.PeerKey, client)
	n.record(to, addr, err)
	return socket, err
}

func (n *Network) dialAndClose(ctx context.Context, to *cluster.Broker, addr string) error {
	socket, err := n.key.Dial(ctx, addr, to.PeerKey, &Client{})
	if err != nil {
		return err
	}
	socket.Close()
	return nil
}

// record stores the result of a dial.
func (n *Network) record(to *cluster.Broker, addr string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.pathLocked(to, addr)
	p.checkedAt = time.Now()
	p.err = err
}

// recentFailure returns the error of the last dial of a broker, unless that is older than pathFailureTTL. It starts a check in the
// background if that dial has failed, or if the caller asks for a recheck.
func (n *Network) recentFailure(to *cluster.Broker, addr string, recheck bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.pathLocked(to, addr)
	if recheck || p.err != nil {
		n.startCheckLocked(p)
	}
	if time.Since(p.checkedAt) > pathFailureTTL {
		return nil
	}
	return p.err
}

// pathLocked returns the path to a broker in its present epoch. When it adds one it removes those that have expired, so the map does
// not grow with brokers that come and go.
func (n *Network) pathLocked(to *cluster.Broker, addr string) *path {
	if p := n.paths[to.ID]; p != nil && p.to.Epoch == to.Epoch {
		return p
	}
	maps.DeleteFunc(n.paths, func(_ int32, old *path) bool { return !old.checking && time.Since(old.checkedAt) > pathFailureTTL })
	p := &path{to: *to, addr: addr}
	n.paths[to.ID] = p
	return p
}

// startCheckLocked dials a broker in the background, unless a check is in progress or has just ended.
func (n *Network) startCheckLocked(p *path) {
	if p.checking || time.Since(p.checkedAt) < pathCheckInterval {
		return
	}
	p.checking = true
	go func() {
		err := n.dialAndClose(n.ctx, &p.to, p.addr)
		n.mu.Lock()
		defer n.mu.Unlock()
		p.checking = false
		p.checkedAt = time.Now()
		p.err = err
	}()
}
