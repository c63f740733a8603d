package broker

import (
	"context"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/traffic"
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

// behindBalancer reports whether the client reaches other brokers at this one's address. The client may then use this
// connection for any of them, so an error would only bring it back. It moves when the connection ends.
func (b *Broker) behindBalancer(c *call) bool { return b.brokers.SharesAddress(c.conn.listener) }

// hasOwnAddress reports whether the client knows a broker, which may be nil, by this one's address. That holds during a
// drain too, when this broker is in no view.
func (b *Broker) hasOwnAddress(c *call, other *cluster.Broker) bool {
	return other != nil && other.Endpoint == b.brokers.Endpoint(c.conn.listener)
}

// locate tells whether the records of a request cross zones. rack is a consumer's client.rack.
func (b *Broker) locate(ctx context.Context, c *call, rack string) traffic.Client {
	if c.conn.local {
		return traffic.Client{ID: c.clientID, Zone: b.config.Rack}
	}
	view := b.recentViewOf(ctx, c)
	own := b.config.Rack
	client := traffic.Client{ID: c.clientID, Zone: view.Zone}
	if rack != "" && !cluster.NamesZone(c.clientID) && (client.Zone == "" || view.HasZone(rack)) {
		client.Zone = rack
	}
	switch {
	case own != "" && client.Zone != "" && client.Zone != own:
		client.Locality = traffic.CrossZone
	case own == "" && len(view.All) > 1, client.Zone == "" && view.SpansZones():
		client.Locality = traffic.UnknownZone
	}
	return client
}
