package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
)

// Behind a load balancer kafkajs knows one broker. If a connection closes on its FindCoordinator, it has nobody else to ask, and
// its consumer ends for good. It recovers if any other request is cut off, so a broker closes its connections there.

// resetsNewConnection reports whether a withdrawn broker resets a new connection at its first request, because the client's next
// attempt may reach another broker. kafkajs and franz-go would fail instead, and are served until they can be disconnected between
// two requests.
func (c *connection) resetsNewConnection(request kmsg.Request) bool {
	if c.admitted {
		return false
	}
	switch r := request.(type) {
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest, *kmsg.FindCoordinatorRequest: // kafkajs sends no ApiVersions
		return false
	case *kmsg.ApiVersionsRequest:
		if clientlib.Of(r).IsFranzGo() { // it would conclude that the port needs TLS
			c.admitted = true
			return false
		}
	}
	c.admitted = true
	return c.broker.brokers.Suspended() && c.forwardedFor == nil && c.isBalanced()
}

// rejoinErrors make kafkajs send FindCoordinator at once. A request that gets one has had no effect.
var rejoinErrors = []*kerr.Error{kerr.NotCoordinator, kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID}

// Withholds implements clientconn.Handler. A response is left out if it would make kafkajs send FindCoordinator on a connection that
// is about to close.
func (c *connection) Withholds(request kmsg.Request, response kmsg.Response) bool {
	if c.forwardedFor != nil || !c.library().MayBeKafkajs() || c.broker.apis[request.Key()].routing.server != groupCoordinator {
		return false
	}
	closes := c.IsDisconnecting() || c.broker.brokers.Suspended()
	return closes && c.isBalanced() && slices.ContainsFunc(rejoinErrors, func(e *kerr.Error) bool { return hasError(response, e) })
}
