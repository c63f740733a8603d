package broker

import (
	"context"
	"crypto/tls"
	"net"
	"slices"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// brokersFor is the brokers in service that have the listener that a client came by, with their addresses for it.
func (b *Broker) brokersFor(ctx context.Context, c *call) []cluster.Broker {
	all := b.brokers.List(ctx)
	for i := range all {
		all[i].Endpoint = all[i].Listeners[c.conn.listener]
	}
	return slices.DeleteFunc(all, func(m cluster.Broker) bool { return m.Endpoint == cluster.Endpoint{} })
}

// defaultListener names the listener of a connection that came through Serve.
func (b *Broker) defaultListener(conn net.Conn) string {
	if _, secure := conn.(*tls.Conn); secure && b.config.TLSAdvertisedAddr != "" {
		return ops.ProtocolSSL
	}
	return ops.ProtocolPlaintext
}
