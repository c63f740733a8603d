package link

import (
	"context"
	"fmt"
	"net"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/net/peerlink"
)

// Brokers is what a Network needs to know of the cluster.
type Brokers interface {
	// Alive reports whether a broker is in service with that epoch.
	Alive(id int32, epoch int64) bool
	// AwaitPeerKey reports whether a public key is that of a known broker, after a short wait if it is not.
	AwaitPeerKey(ctx context.Context, public string) bool
}

// Paths knows which brokers cannot be reached. Package lifeline implements it.
type Paths interface {
	// Failure returns why a broker cannot be reached, or nil. It starts another check, whose result a later call returns.
	Failure(to *cluster.Broker) error
	// ReportFailure records that a link to a broker could not be opened.
	ReportFailure(to *cluster.Broker, err error)
}

// Network is one broker's end of all links. It is safe for concurrent use.
//
// While a broker cannot be reached, the requests for that broker fail at once, and their clients go back to the load balancer.
type Network struct {
	key     *peerlink.Key
	brokers Brokers
	paths   Paths
}

// NewNetwork returns a network in which this broker identifies itself by key.
func NewNetwork(key *peerlink.Key, brokers Brokers, paths Paths) *Network {
	return &Network{key: key, brokers: brokers, paths: paths}
}

// Accept completes a link whose preface has been read from socket. It returns the connection on which the requests arrive, and the
// client whom the other broker names. The caller closes socket after an error.
func (n *Network) Accept(ctx context.Context, socket net.Conn) (net.Conn, *Client, error) {
	client := &Client{}
	trusts := func(public string) bool { return n.brokers.AwaitPeerKey(ctx, public) }
	secured, err := n.key.Accept(ctx, socket, trusts, client)
	if err != nil {
		return nil, nil, err
	}
	// A broker may speak for any Kafka client, but must not gain the permissions of the owner or of a node that way.
	if client.User.Kind == access.Owner || client.User.Kind == access.Node {
		return nil, nil, fmt.Errorf("no Kafka client is %s", client.User.Principal())
	}
	return secured, client, nil
}

// dial opens a link's connection, unless the broker is known to be unreachable.
func (n *Network) dial(ctx context.Context, to *cluster.Broker, client *Client) (net.Conn, error) {
	if err := n.paths.Failure(to); err != nil {
		return nil, err
	}
	socket, err := n.key.Dial(ctx, to.PeerAddr, to.PeerKey, client)
	if err != nil && ctx.Err() == nil {
		n.paths.ReportFailure(to, err)
	}
	return socket, err
}
