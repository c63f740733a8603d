package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A broker moves some clients by disconnecting them; package clientconn explains how. This file has the libraries for which that
// needs care.

const (
	// idleDisconnectAfter is how long a connection may be idle before it is closed, which makes its client refresh metadata.
	idleDisconnectAfter = time.Second
	// balancerNoticesAfter is the fraction of a drain that a load balancer has for its health checks.
	balancerNoticesAfter = 0.5
)

// StaysConnected implements clientconn.Handler. kafka-go does not notice a disconnection before its next request fails, so it stays
// connected until the broker closes.
func (c *connection) StaysConnected() bool { return c.library().IsKafkaGo() || c.movesAtProduce() }

// movesAtProduce reports whether the client is a transactional producer of kafkajs that a drain must return to the load balancer.
//
// It knows one broker there, so it does not retry FindCoordinator on a closed connection, and it never retries AddOffsetsToTxn,
// TxnOffsetCommit or EndTxn. One of these may follow any response and any pause, also the end of a transaction.
func (c *connection) movesAtProduce() bool {
	return c.transacts.Load() && c.broker.isDraining() && c.isBalanced()
}

// moveTransactionalProducer precedes each request. It disconnects the producer of movesAtProduce while that waits for the response to
// a Produce request, which is then dropped. The producer sends it again on a new connection, and its transaction goes on.
func (c *connection) moveTransactionalProducer(request kmsg.Request) {
	if c.library().IsKafkajsTransaction(request) {
		c.transacts.Store(true)
	}
	if request.Key() == int16(kmsg.Produce) && c.movesAtProduce() && c.broker.drainElapsed(balancerNoticesAfter) {
		c.Disconnect()
	}
}
