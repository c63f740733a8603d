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
	b.acceptsUntil.Store(new(time.Now().Add(b.config.DrainTime / 2)))
	defer b.acceptsUntil.Store(nil)
	b.withdraw()
	for _, c := range b.openConnections() { // those in use learn it from their responses
		c.disconnectUnlessUsed(min(quietAfter, b.config.DrainTime/4))
	}
	ctx, cancel := context.WithTimeout(ctx, b.config.DrainTime)
	defer cancel()
	for ctx.Err() == nil && b.hasOthers(ctx) && !b.isClosing() {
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

func (b *Broker) draining() bool { return b.acceptsUntil.Load() != nil }

func (b *Broker) hasOthers(ctx context.Context) bool {
	self, _ := b.brokers.Self()
	all := b.brokers.List(ctx)
	return len(all) > 1 || len(all) == 1 && all[0].ID != self
}

// belongsElsewhere reports whether a batch is rejected so that its producer goes to another broker. A draining broker
// still accepts the batches of producers that may not retry, and moves those with sendAway. If that has not worked after half
// of its time, an error is the better end, because the producer then knows what was stored.
func (p *produceCall) belongsElsewhere(topic *ops.TopicInfo, partition int32, records recordbatch.Batch) bool {
	switch until := p.broker.acceptsUntil.Load(); {
	case p.request.Acks == 0:
		return false
	case until != nil && !p.broker.brokers.InService():
		return records.ProducerID() >= 0 || time.Now().After(*until)
	}
	return p.call.conn.redirects.rejects(topic, partition, records)
}

// sendAway moves a producer without an error: the end of its connection makes it ask for metadata.
func (p *produceCall) sendAway() {
	if p.request.Acks == 0 { // it waits for no response
		p.call.conn.disconnect()
		return
	}
	p.response.ThrottleMillis = max(p.response.ThrottleMillis, int32(drainThrottle.Milliseconds()))
	p.call.conn.disconnectUnlessUsed(throttledAfter)
}
