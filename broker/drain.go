package broker

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

const (
	// drainPoll is how often a draining broker checks whether it still has a reason to wait.
	drainPoll = 50 * time.Millisecond
	// quietAfter without a request, a connection is closed so that its client asks for metadata.
	quietAfter = time.Second
	// drainThrottle holds a producer back, so that it has no request in flight when its connection is closed, which is
	// throttledAfter its last response.
	drainThrottle, throttledAfter = 500 * time.Millisecond, 100 * time.Millisecond
	// drainFetchWait bounds the wait of a fetch, so that a consumer that is kept moves as soon as its metadata says so.
	drainFetchWait = 250 * time.Millisecond
	// acceptsUntil is the part of the drain for which producers that may not retry are served.
	acceptsUntil = 0.5
	// keepsUntil is the part for which clients are left alone that an error would harm. By default it is a little more than
	// the five seconds for which some of them keep their metadata.
	keepsUntil = 0.85
)

// Drain withdraws this broker from the cluster, which frees its groups and partitions for the others, and directs its
// clients to those for Config.DrainTime, or until ctx ends. It does not wait without another broker in service, or without
// clients. Call it once, before Close.
//
// Clients learn of other brokers only from one that they know, and some never return to their bootstrap address.
func (b *Broker) Drain(ctx context.Context) {
	if b.config.DrainTime == 0 || !b.brokers.InService() || !b.hasOthers(ctx) || len(b.openConnections()) == 0 {
		return
	}
	b.logger.Info("kafka: directing clients to the other brokers", "duration", b.config.DrainTime)
	b.drainBegan.Store(new(time.Now()))
	b.withdraw()
	for _, c := range b.openConnections() { // those in use learn it from their responses
		c.disconnectUnlessUsed(min(quietAfter, b.config.DrainTime/4))
	}
	b.awaitDrained(ctx, keepsUntil)
	for _, c := range b.openConnections() {
		if c.kept.Load() { // some then ask for metadata, while this broker can still name the others
			c.disconnectAfterResponse()
		}
	}
	b.awaitDrained(ctx, 1)
}

func (b *Broker) awaitDrained(ctx context.Context, part float64) {
	for !b.hasDrained(part) && ctx.Err() == nil && b.hasOthers(ctx) && !b.isClosing() {
		sleep.For(ctx, drainPoll)
	}
}

// leaveTimeout bounds telling the others that this broker goes: they notice by themselves too.
const leaveTimeout = 2 * time.Second

// withdraw takes this broker out of service for good.
func (b *Broker) withdraw() {
	ctx, cancel := context.WithTimeout(b.ctx, leaveTimeout)
	defer cancel()
	b.brokers.Leave(ctx)
}

// draining is true from the beginning of Drain on.
func (b *Broker) draining() bool { return b.drainBegan.Load() != nil }

// hasDrained reports whether that part of the drain's time is over. The broker must be draining.
func (b *Broker) hasDrained(part float64) bool {
	return time.Since(*b.drainBegan.Load()).Seconds() >= part*b.config.DrainTime.Seconds()
}

// behindBalancer reports whether the client reaches other brokers at this one's address. It then takes the connection for
// one to any of them, so an error would only bring it back. It moves when the connection ends.
func (b *Broker) behindBalancer(c *call) bool { return b.brokers.SharesAddress(c.conn.listener) }

// keepsConsumer reports whether a draining broker serves a fetch instead of redirecting it.
func (b *Broker) keepsConsumer(c *call) bool {
	return b.draining() && (b.behindBalancer(c) || c.conn.software().mayFailOnRedirect(c.GetVersion()) && !b.hasDrained(keepsUntil))
}

// keepsTransactions reports whether a draining broker still coordinates a client's transactions, as any broker can.
// kafkajs does not retry AddOffsetsToTxn, and looks for its coordinator before each request anyway.
func (b *Broker) keepsTransactions(c *call) bool {
	return b.draining() && (b.behindBalancer(c) || !c.conn.software().isRelocatable())
}

func (b *Broker) hasOthers(ctx context.Context) bool {
	self, _ := b.brokers.Self()
	all := b.brokers.List(ctx)
	return len(all) > 1 || len(all) == 1 && all[0].ID != self
}

// belongsElsewhere reports whether a batch is rejected so that its producer goes to another broker. A draining broker
// still accepts the batches of producers that may not retry, and moves those with sendAway. If that has not worked after half
// of its time, an error is the better end, because the producer then knows what was stored.
func (p *produceCall) belongsElsewhere(topic *ops.TopicInfo, partition int32, records recordbatch.Batch) bool {
	b, conn := p.broker, p.call.conn
	switch {
	case p.request.Acks == 0:
		return false
	case conn.disconnected.Load(): // the producer gets no response, and will send the batch again
		return true
	case !b.draining() || b.brokers.InService():
		return conn.redirects.rejects(topic, partition, records)
	case b.behindBalancer(p.call) || conn.software().mayRepartition(p.request.Version):
		conn.kept.Store(true)
		return false
	case records.ProducerID() < 0:
		return b.hasDrained(acceptsUntil) && !conn.software().isFranzGo() // which asks for metadata when it cannot connect
	case conn.software().isFranzGo():
		return conn.redirects.rejects(topic, partition, records)
	}
	return true
}

// sendAway moves a producer without an error: the end of its connection makes it ask for metadata.
func (p *produceCall) sendAway() {
	if p.request.Acks == 0 { // it waits for no response
		p.call.conn.disconnect()
		return
	}
	if p.call.conn.software().mayRepartition(p.request.Version) { // it would fail the request that waits for the throttle
		return
	}
	p.response.ThrottleMillis = max(p.response.ThrottleMillis, int32(drainThrottle.Milliseconds()))
	p.call.conn.disconnectUnlessUsed(throttledAfter)
}
