package broker

import (
	"context"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/redirect"
	"github.com/cpnode/cpnode/broker/internal/traffic"
)

// viewOf returns the brokers in service as a client sees them, by its listener and its zone.
func (b *Broker) viewOf(ctx context.Context, c *call) *cluster.View {
	return cluster.NewView(b.brokers.List(ctx), c.conn.listener, c.clientID, c.conn.zone).WithNodes(b.brokers.Membership().Nodes)
}

// recentViewOf is viewOf for every Produce and Fetch. The connection caches the view until the brokers or the client ID change.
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

// trafficClient returns the sender with its zone, and with whether its records cross zones. rack is the client.rack of a consumer.
func (b *Broker) trafficClient(ctx context.Context, c *call, rack string) traffic.Client {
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

// relocationFor returns the partitions that the client should take elsewhere. A library that may not tolerate that is left alone.
func (b *Broker) relocationFor(ctx context.Context, c *call) redirect.Relocation {
	if !c.needs(clientlib.Redirect) && b.brokers.InService() { // a client cannot stay with a broker that leaves
		return redirect.Relocation{}
	}
	view := b.viewOf(ctx, c)
	id, _ := b.brokers.Self()
	self := view.All.ByID(id)
	switch {
	case self != nil:
		return redirect.Relocation{Leaders: view.Leaders, Here: self.Endpoint}
	case b.isDraining():
		return redirect.Relocation{Leaders: view.Leaders}
	}
	return redirect.Relocation{}
}
