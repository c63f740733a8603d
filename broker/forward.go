package broker

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/base/sleep"
)

// Brokers that advertise the same address are behind a load balancer, so a client reaches any of them. Any can serve its
// partitions and transactions, but a group has one coordinator. The others forward the group's requests to that one.
// A broker also forwards the requests of a group that has left it in a planned change: see forward_moved.go.
// And it forwards those of a client that came through DialAs, which can reach no other broker.

// maxRoutes bounds the groups whose coordinators a connection remembers.
const maxRoutes = 256

// route serves a request here, or where its groups are coordinated.
func (b *Broker) route(ctx context.Context, c *call) func() kmsg.Response {
	if !c.api.needs.beforeLogin && b.returnsToBalancer(c) {
		c.conn.DisconnectUnlessUsed(sharedAddressGrace)
	}
	switch {
	case c.api.routing.server != groupCoordinator || c.conn.forwardedFor != nil || b.dismissesMember(c):
		return c.api.handle(b, ctx, c)
	case c.needsMovedGroupFollowed():
		return readyResponse(b.followGroup(ctx, c))
	case b.behindBalancer(c) || c.conn.delegated:
		return b.serveByCoordinator(ctx, c)
	}
	return c.api.handle(b, ctx, c)
}

// serveByCoordinator has each group of a request served by its coordinator.
func (b *Broker) serveByCoordinator(ctx context.Context, c *call) func() kmsg.Response {
	view := b.viewOf(ctx, c)
	parts := b.byCoordinator(ctx, c, view)
	var responses []func() kmsg.Response
	for _, id := range slices.Sorted(maps.Keys(parts)) {
		part := *c
		if split := c.api.routing.split; split != nil {
			part.Request = split(c.Request, parts[id])
		}
		responses = append(responses, b.serveAt(ctx, &part, view.All.ByID(id)))
	}
	forwarder := &c.conn.forwarder
	return func() (merged kmsg.Response) {
		for _, wait := range responses {
			response := wait()
			if response == nil {
				return nil
			}
			if merged == nil {
				merged = response
			} else { // only a request that can be split has several parts
				c.api.routing.merge(merged, response)
			}
		}
		if hasError(merged, kerr.NotCoordinator) {
			forwarder.stale.Store(true)
		}
		return merged
	}
}

// returnsToBalancer reports whether a client is to reconnect, because this broker is out of service. One that drains
// serves it for a while, until the load balancer has noticed: the client would come back, and spend its retries.
func (b *Broker) returnsToBalancer(c *call) bool {
	if b.brokers.InService() || !b.behindBalancer(c) {
		return false
	}
	if !b.isDraining() {
		return true
	}
	// A member may send another heartbeat before it rejoins, and must not be disconnected on the FindCoordinator that follows.
	c.conn.resynced = c.conn.resynced || (c.conn.dismissed && c.Key() == int16(kmsg.SyncGroup))
	hasRejoined := c.conn.resynced && c.Key() == int16(kmsg.Heartbeat)
	return b.drainElapsed(balancerNoticesAfter) && (hasRejoined || !c.conn.awaitsHeartbeat.Load())
}

// here stands for this broker in byCoordinator.
const here = -1

// byCoordinator divides the groups of a request among the brokers that are to serve them. This one takes those that have an
// error, and those whose coordinator the client is to find by itself.
func (b *Broker) byCoordinator(ctx context.Context, c *call, view *cluster.View) map[int32][]string {
	ids := distinct(slices.Clone(c.api.routing.groups(c.Request)), identity)
	if len(ids) == 0 {
		return map[int32][]string{here: nil}
	}
	routes := b.findRoutes(ctx, c, view, ids)
	self, _ := b.brokers.Self()
	parts := map[int32][]string{}
	for _, id := range ids {
		to, found := routes[id]
		if !found || to == self || (!c.conn.delegated && !b.hasOwnAddress(c, view.All.ByID(to)) && !b.followsGroup(c, id)) {
			to = here
		}
		parts[to] = append(parts[to], id)
	}
	return parts
}

// findRoutes returns the coordinators of those groups that have one. As FindCoordinator, it may give a group a coordinator,
// so it asks for the same permission.
func (b *Broker) findRoutes(ctx context.Context, c *call, view *cluster.View, ids []string) map[string]int32 {
	f := &c.conn.forwarder
	version := b.brokers.Membership().Version
	if f.stale.Swap(false) || f.version != version || f.routes == nil {
		f.routes = map[string]int32{}
		f.version = version
	}
	routes := f.routes
	var unknown []*coordinator
	for _, id := range ids {
		if _, known := routes[id]; !known && group.ValidID(id) && c.allows(access.Describe.Group(id)) {
			unknown = append(unknown, &coordinator{Key: id})
		}
	}
	b.locateGroups(ctx, c, view, unknown)
	for _, g := range unknown {
		if g.ErrorCode == 0 {
			routes[g.Key] = g.NodeID
		}
	}
	if len(routes) > maxRoutes {
		f.routes = nil
	}
	return routes
}

// serveAt has a request served by a coordinator, or here if that is nil or cannot be reached: the response is then
// NOT_COORDINATOR. If the request may have arrived and has no response, the client loses its connection, as it would
// without a load balancer.
func (b *Broker) serveAt(ctx context.Context, c *call, to *cluster.Broker) func() kmsg.Response {
	if to == nil {
		return c.api.handle(b, ctx, c)
	}
	l, err := b.linkTo(ctx, c, to)
	if err != nil {
		b.warnOfForwarding(to, err)
		c.conn.forwarder.unreachable = b.brokers.Alive(to.ID, to.Epoch)
		if b.behindBalancer(c) && c.conn.forwarder.unreachable { // the client's next connection may lead to the coordinator
			c.conn.DisconnectAfterResponse()
		}
		if b.isDraining() && b.behindBalancer(c) { // a coordinator that has joined since does not know this broker's key
			c.conn.awaitsProduce.Store(false) // the producer would repeat its TxnOffsetCommit here, and never come to a Produce
			c.conn.DisconnectUnlessUsed(sharedAddressGrace)
		}
		return c.api.handle(b, ctx, c)
	}
	b.metrics.forwarded.Inc()
	response, err := c.sendOver(ctx, l, l.IsPeerReachable)
	if err != nil {
		b.warnOfForwarding(to, err)
		c.conn.Close()
	}
	return readyResponse(response)
}

// sharedAddressGrace is the pause between two requests in which a broker ends a connection to a shared address.
// No response can direct the client to another broker there, but the load balancer does when it reconnects. A connection
// is never ended before its first real request: clients take that for a wrong security protocol, and give up.
const sharedAddressGrace = 5 * time.Millisecond

// followGroup serves a request about one group, and repeats it while the group is between two coordinators.
//
// NOT_COORDINATOR means that a request has had no effect. It waits for each response before the connection's next request is read,
// as Apache Kafka does, because a commit that is repeated must not overwrite a later one.
func (b *Broker) followGroup(ctx context.Context, c *call) kmsg.Response {
	id := c.api.routing.groups(c.Request)[0]
	forwarder := &c.conn.forwarder
	forwarder.unreachable = false
	patience := followFor
	if c.Key() == int16(kmsg.JoinGroup) && c.needs(clientlib.FollowGroup) {
		patience = followRejoinFor
	}
	var began time.Time
	for {
		response := b.serveOnce(ctx, c, id)
		mayMove := b.followsGroup(c, id) || (b.behindBalancer(c) && b.brokers.InService())
		if response == nil || !mayMove || forwarder.unreachable || !hasError(response, kerr.NotCoordinator) {
			return response
		}
		if began.IsZero() { // a JoinGroup may have waited for long
			began = time.Now()
		}
		waited := time.Since(began)
		if waited > patience || sleep.For(ctx, followPause+waited/16) != nil {
			return response
		}
	}
}

// serveOnce makes one attempt of followGroup, here or at the coordinator, and waits for the response.
func (b *Broker) serveOnce(ctx context.Context, c *call, id string) kmsg.Response {
	if b.behindBalancer(c) || b.followsGroup(c, id) {
		return b.serveByCoordinator(ctx, c)()
	}
	return c.api.handle(b, ctx, c)()
}

// dismissesMember reports whether a broker that is leaving responds to a request with NOT_COORDINATOR instead of forwarding it.
//
// Behind a load balancer, a member that then opens a new connection is dismissed once that leads elsewhere. One that keeps its
// connection is dismissed only if the drain waits for it, and only once, so that it has rejoined before it is disconnected.
func (b *Broker) dismissesMember(c *call) bool {
	if !b.isLeaving() || c.Key() != int16(kmsg.Heartbeat) || !c.needs(clientlib.DismissAtHeartbeat) {
		return false
	}
	switch {
	case !b.behindBalancer(c):
		return true
	case !b.isDraining(): // it is sick, and closes the connection
		return false
	case c.needs(clientlib.DismissAfterBalancer):
		return b.drainElapsed(balancerNoticesAfter)
	case !c.needs(clientlib.AwaitHeartbeat) || c.conn.dismissed:
		return false
	}
	c.conn.dismissed = true
	return true
}
