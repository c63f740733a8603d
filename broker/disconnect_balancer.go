package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
)

// Behind a load balancer, only a disconnection takes a client to another broker. Some libraries fail if it cuts off the wrong request,
// so this file chooses the moment.

// resetsNewConnection reports whether a withdrawn broker resets a new connection at its first request, because the client's next
// attempt may reach another broker. A client that would fail instead is served until it can be disconnected between two requests.
func (c *connection) resetsNewConnection(request kmsg.Request) bool {
	if c.admitted {
		return false
	}
	switch r := request.(type) {
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest, *kmsg.FindCoordinatorRequest:
		return false // a library that begins without ApiVersions may not retry these
	case *kmsg.ApiVersionsRequest:
		if clientlib.Of(r).Needs(clientlib.ServeNewConnection, r) {
			c.admitted = true
			return false
		}
	}
	c.admitted = true
	return c.broker.brokers.Suspended() && c.forwardedFor == nil && c.isBalanced()
}

// Withholds implements clientconn.Handler. A response is left out if it would make the client send FindCoordinator on a connection
// that is about to close.
func (c *connection) Withholds(request kmsg.Request, response kmsg.Response) bool {
	if c.forwardedFor != nil || !c.needs(clientlib.WithholdRejoinErrors) {
		return false
	}
	if c.broker.apis[request.Key()].routing.server != groupCoordinator {
		return false
	}
	closes := c.IsDisconnecting() || c.broker.brokers.Suspended()
	isInResponse := func(e *kerr.Error) bool { return hasError(response, e) }
	return closes && c.isBalanced() && slices.ContainsFunc(clientlib.RejoinErrors, isInResponse)
}

// movesAtProduce reports whether the client is a transactional producer that a drain must return to the load balancer, and that
// repeats no request of a transaction but Produce.
func (c *connection) movesAtProduce() bool {
	return c.awaitsProduce.Load() && c.broker.isDraining() && c.isBalanced()
}

// moveTransactionalProducer disconnects the producer of movesAtProduce while that waits for the response to a Produce request, which is
// then dropped. The producer sends it again on a new connection, and its transaction goes on.
//
// It precedes the request's handler, and so its validation, because the request must have no effect. It reads none of the batches.
func (c *connection) moveTransactionalProducer(request kmsg.Request) {
	if request.Key() == int16(kmsg.Produce) && c.movesAtProduce() && c.broker.drainElapsed(balancerNoticesAfter) {
		c.Disconnect()
	}
}
