package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Behind a load balancer kafkajs knows one broker. If a connection closes on its FindCoordinator, it has nobody else to ask, and
// its consumer ends for good. It recovers if any other request is cut off, so a broker closes its connections there.

// returnsNewcomer reports whether a sick broker resets a new connection at its first request, because the client's next attempt
// may reach another broker. Two libraries would fail instead, and are served until they can be disconnected between requests.
func (c *connection) returnsNewcomer(request kmsg.Request) bool {
	if c.wasServed {
		return false
	}
	switch r := request.(type) {
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest, *kmsg.FindCoordinatorRequest: // kafkajs sends no ApiVersions
		return false
	case *kmsg.ApiVersionsRequest:
		if (software{name: r.ClientSoftwareName}).isFranzGo() { // it would conclude that the port needs TLS
			c.wasServed = true
			return false
		}
	}
	c.wasServed = true
	return c.broker.brokers.Suspended() && c.forwardedFor == nil && c.broker.isBalanced(c)
}

// rejoinErrors make kafkajs send FindCoordinator at once. A request that gets one has had no effect.
var rejoinErrors = []*kerr.Error{kerr.NotCoordinator, kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID}

// withholds reports whether a response is left out because the connection closes right after it, on the client's FindCoordinator.
// request is nil for a bare SASL token.
func (c *connection) withholds(request kmsg.Request, response kmsg.Response) bool {
	if request == nil || !isGroupRequest(request.Key()) || c.forwardedFor != nil || !c.software().mayBeKafkajs() {
		return false
	}
	c.mu.Lock()
	closes := c.disconnected.Load() || c.endsWhenIdle || c.broker.brokers.Suspended()
	c.mu.Unlock()
	return closes && c.broker.isBalanced(c) && slices.ContainsFunc(rejoinErrors, func(e *kerr.Error) bool { return says(response, e) })
}
