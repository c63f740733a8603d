package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/connlimit"
)

// The protocol has no server-initiated messages, so a broker can signal a client only by closing its connection. kafka-go
// does not notice that in time, so it stays connected until the broker closes.

// disconnect ends the connection between two requests. Those that have arrived get their responses, and later ones are
// dropped, so a client that repeats what has no response duplicates nothing. It closes only the write half, so that records
// with acks=0 in transit are still stored. It needs mu.
func (c *connection) disconnect() {
	if c.mayBeLoggingIn() { // kafkajs does not retry a login that is cut off
		c.endsWhenIdle = false
		return
	}
	if c.disconnected.Swap(true) {
		return
	}
	c.dueResponses = c.inProgress
	if c.dueResponses == 0 {
		go c.closeWrite() // closing a TLS connection may block
	}
}

// mayBeLoggingIn also holds while a request that may be the SASL handshake is in progress. It needs mu.
func (c *connection) mayBeLoggingIn() bool {
	return c.login.guard != nil && c.login.user.Load() == nil && (c.login.begun.Load() || c.inProgress > 0)
}

func (c *connection) closeWrite() {
	half, ok := connlimit.Bare(c.conn).(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		c.close()
	}
	c.renewFinishDeadline()
}

// drops reports whether a request has arrived too late to be served.
func (c *connection) drops(request kmsg.Request) bool {
	return c.disconnected.Load() && !lacksResponse(request)
}

// lacksResponse recognizes Produce with acks=0.
func lacksResponse(request kmsg.Request) bool {
	produce, ok := request.(*kmsg.ProduceRequest)
	return ok && produce.Acks == 0
}

// staysConnected reports whether a disconnection between two requests could fail the next one in the application. It needs mu.
func (c *connection) staysConnected() bool {
	return c.software().isKafkaGo() || c.movesAtProduce() || c.mayBeLoggingIn()
}

// movesAtProduce reports whether the client is a transactional producer of kafkajs that a drain must return to the load balancer.
//
// It knows one broker there, so it does not retry FindCoordinator on a closed connection, and it never retries AddOffsetsToTxn,
// TxnOffsetCommit or EndTxn. One of these may follow any response and any pause, also the end of a transaction.
func (c *connection) movesAtProduce() bool {
	return c.transacts.Load() && c.broker.draining() && c.broker.isBalanced(c)
}

// moveTransactor precedes each request. It disconnects such a producer while that waits for the response to a Produce request,
// which is then dropped. The producer sends it again on a new connection, and its transaction goes on.
func (c *connection) moveTransactor(request kmsg.Request) {
	if c.software().isKafkajsTransaction(request) {
		c.transacts.Store(true)
	}
	if request.Key() == int16(kmsg.Produce) && c.movesAtProduce() && c.broker.drainElapsed(balancerNoticesAfter) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.disconnect()
	}
}

// disconnectIfNoticed disconnects, unless that would move the client nowhere and only fail its next request.
func (c *connection) disconnectIfNoticed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.staysConnected() {
		c.disconnect()
	}
}

// disconnectUnlessUsed disconnects after a time, unless another request has arrived by then. The time counts from the last
// response, because a client that has waited long for one, as for JoinGroup, sends its next request right afterwards.
func (c *connection) disconnectUnlessUsed(within time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disconnecting != nil {
		c.disconnecting.Stop()
	}
	requests := c.requests
	c.disconnecting = time.AfterFunc(within, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		switch {
		case c.requests != requests || c.hasEnded() || c.staysConnected():
		case c.inProgress > 0:
			c.disconnecting.Reset(within)
		case time.Since(c.idleSince) < within:
			c.disconnecting.Reset(within - time.Since(c.idleSince))
		default:
			c.disconnect()
		}
	})
}

// disconnectAfterResponse disconnects as soon as a response leaves no request unanswered. A client that waits for its
// responses is least likely to send just then.
func (c *connection) disconnectAfterResponse() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endsWhenIdle = !c.staysConnected()
}

func (c *connection) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

// coordinatorCacheAge is a little more than librdkafka remembers a coordinator by default.
const coordinatorCacheAge = 20 * time.Minute

// wakeLibrdkafka follows each request. After AddOffsetsToTxn, librdkafka waits for a connection to the group's coordinator that it
// remembers, for ever if that broker has left. It looks for the present one only when any of its connections changes state.
// It may add partitions meanwhile, so only the end of the transaction shows that it has gone on.
func (c *connection) wakeLibrdkafka(after kmsg.Key) {
	if after == kmsg.EndTxn || after == kmsg.InitProducerID {
		c.sendsOffsets = false
	}
	if c.sendsOffsets && c.software().isLibrdkafka() && time.Since(c.broker.brokers.Membership().Since) < coordinatorCacheAge {
		c.disconnectUnlessUsed(idleDisconnectAfter)
	}
}
