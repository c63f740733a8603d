package broker

import (
	"context"
	"crypto/tls"
	"slices"

	"github.com/cpnode/cpnode/broker/internal/cluster"
)

// brokersFor is the brokers in service that have the kind of listener that a client came by, with its address.
func (b *Broker) brokersFor(ctx context.Context, c *call) []cluster.Broker {
	all := b.brokers.List(ctx)
	if _, secure := c.conn.conn.(*tls.Conn); secure && b.config.TLSAdvertisedAddr != "" {
		for i := range all {
			all[i].Endpoint = all[i].TLS
		}
	}
	return slices.DeleteFunc(all, func(m cluster.Broker) bool { return m.Endpoint == cluster.Endpoint{} })
}
