package broker

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/link"
)

// linkTo returns the link of a client's connection to another broker, and dials it if there is none.
func (b *Broker) linkTo(ctx context.Context, c *call, to *cluster.Broker) (*link.Link, error) {
	links := &c.conn.forwarder.links
	// A link names its client once, and a re-authentication may have changed the groups.
	if c.user != nil && c.user.Groups != c.conn.forwarder.groups {
		links.Close()
		c.conn.forwarder.groups = c.user.Groups
	}
	if l := links.Find(to.ID); l != nil {
		return l, nil
	}
	peer := *to
	if peer.PeerAddr == "" && to.PeerKey != "" && !b.hasOwnAddress(c, to) { // a shared address would lead to any broker
		peer.PeerAddr = net.JoinHostPort(to.Host, strconv.Itoa(int(to.Port)))
	}
	if peer.PeerAddr == "" {
		return nil, errors.New("it has no such address: upgrade it, or give it an advertised address of its own")
	}
	client := link.Client{Addr: c.conn.clientAddr()}
	if c.user != nil {
		client.User = *c.user
	}
	return links.Dial(ctx, &peer, &client)
}

// sendOver forwards the request over a link, and waits for the response while mayRespond is true.
func (c *call) sendOver(ctx context.Context, l *link.Link, mayRespond func() bool) (kmsg.Response, error) {
	return l.RoundTrip(ctx, link.Request{
		Body:            c.Request,
		ClientID:        c.clientID,
		Lease:           c.lease,
		AwaitsRebalance: c.api.routing.awaitsRebalance,
		MayRespond:      mayRespond,
		Sent: func() {
			if join, ok := c.Request.(*kmsg.JoinGroupRequest); ok {
				c.detachJoin(join)
			}
		},
	})
}

// warnOfForwarding counts and logs a failure to forward a request.
func (b *Broker) warnOfForwarding(to *cluster.Broker, err error) {
	b.metrics.forwardFailures.Inc()
	b.logger.Warn("kafka: cannot forward a request to its group's coordinator; brokers must reach each other at broker.peer.addr",
		"coordinator", to.ID, "peer_addr", to.PeerAddr, "error", err)
}

// UnreachablePeer describes a broker in service to which this one cannot forward the requests of groups; nil if there is none.
func (b *Broker) UnreachablePeer() error { return b.lifelines.Unreachable() }
