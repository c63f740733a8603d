package broker

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// viewOf is the brokers in service as a client sees them, by its listener and its zone.
func (b *Broker) viewOf(ctx context.Context, c *call) *cluster.View {
	return cluster.NewView(b.brokers.List(ctx), c.conn.listener, c.clientID, c.conn.zone)
}

// cachedView is a view with what it was made from.
type cachedView struct {
	*cluster.View
	version  uint64
	clientID string
}

// recentViewOf is viewOf for every Produce and Fetch. It is made anew when the brokers have changed.
func (b *Broker) recentViewOf(ctx context.Context, c *call) *cluster.View {
	version := b.brokers.Membership().Version
	cached := c.conn.view.Load()
	if cached == nil || cached.version != version || cached.clientID != c.clientID {
		cached = &cachedView{b.viewOf(ctx, c), version, c.clientID}
		c.conn.view.Store(cached)
	}
	return cached.View
}

// leadersFor returns the brokers that Metadata names as leaders to a client.
func (b *Broker) leadersFor(ctx context.Context, c *call) cluster.Leaders {
	return b.viewOf(ctx, c).Leaders
}

// defaultListener names the listener of a connection that came through Serve.
func (b *Broker) defaultListener(conn net.Conn) string {
	if _, secure := conn.(*tls.Conn); secure && b.config.TLSAdvertisedAddr != "" {
		return ops.ProtocolSSL
	}
	return ops.ProtocolPlaintext
}
