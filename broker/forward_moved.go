package broker

import (
	"time"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
)

// In Apache Kafka a group keeps its coordinator when brokers are added, and some libraries pass NOT_COORDINATOR on to the
// application. So a broker that has handed a group over, drains or is sick follows the group for such a client: it
// forwards each request until a coordinator has served it. The client moves when it next looks for its coordinator.

const (
	// followFor bounds the search for a group's coordinator. kafka-go gives up on a request after five seconds.
	followFor = 4 * time.Second
	// followRejoinFor outlasts the session of a coordinator that has failed. kafka-go waits 35 s for a JoinGroup.
	followRejoinFor = 15 * time.Second
	// followAfterDepartureFor outlasts a drain, in which brokers may name different coordinators for the groups that were freed.
	followAfterDepartureFor = 15 * time.Second
	// followPause lets a change reach the control plane and this broker.
	followPause = 25 * time.Millisecond
)

// needsMovedGroupFollowed reports whether a request is about one group, and its client might not take NOT_COORDINATOR well.
// Clients that name several groups have just looked for their coordinators.
func (c *call) needsMovedGroupFollowed() bool {
	return !c.conn.local && !c.needs(clientlib.Redirect) && len(c.api.routing.groups(c.Request)) == 1
}

// followsGroup reports whether this broker forwards a request to its group's coordinator, whatever address that has.
func (b *Broker) followsGroup(c *call, id string) bool {
	if !c.needsMovedGroupFollowed() {
		return false
	}
	mayHaveMoved := b.isLeaving() || b.balancer.HasHandedOver(id) || b.brokers.Membership().AnyLeftWithin(followAfterDepartureFor)
	return mayHaveMoved || c.needs(clientlib.FollowGroup)
}
