package broker

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// drainPoll is how often a draining broker checks whether it still has a reason to wait.
	drainPoll = 50 * time.Millisecond
	// drainFetchWait bounds the wait of a fetch, so that a consumer that is kept moves as soon as its metadata says so.
	drainFetchWait = 250 * time.Millisecond
	// moveClientsFraction is the fraction after which clients that an error could harm are disconnected when they pause.
	moveClientsFraction = 0.5
	// keepClientsFraction is the fraction after which they are disconnected in any case.
	keepClientsFraction = 0.85
	// maxDrainOvertime bounds how much longer a drain waits for clients that must leave by themselves. A Writer of kafka-go asks
	// for metadata within 6 s, and needs two attempts if the broker that it used to ask has left. A consumer of kafkajs rejoins up
	// to 5 s after its heartbeat has failed, and may crash if a broker that it knows is gone by then.
	maxDrainOvertime = 5 * time.Second
	// maxDrainOverrun bounds the sum of what a drain adds to Config.DrainTime: a failed withdrawal, unannouncedDelay and the overtime.
	maxDrainOverrun = 10 * time.Second
)

// Drain withdraws this broker from the cluster, which frees its groups and partitions for the others, and directs its
// clients to those for Config.DrainTime, or until ctx ends. It does not wait without clients, or without another broker in
// service (but see ExpectStandby). It waits up to five seconds longer for producers with acks=0, and for group members of kafkajs
// and kafka-go. Call it once, before Close.
//
// If members of share groups have locked records here, it first waits for those, for up to another Config.DrainTime.
//
// Clients learn of other brokers only from one that they know, and some never return to their bootstrap address.
func (b *Broker) Drain(ctx context.Context) {
	if b.config.DrainTime == 0 || !b.brokers.InService() || len(b.openConnections()) == 0 {
		return
	}
	isLast := !b.brokers.HasOthers(ctx)
	if isLast && !b.expectsStandby.Load() {
		return
	}
	b.logger.Info("kafka: directing clients to the other brokers", "duration", b.config.DrainTime)
	if !isLast { // a standby may never come, as when all brokers stop
		b.awaitShareLocks(ctx)
	}
	plannedEnd := time.Now().Add(b.config.DrainTime)
	defer func() { b.drainOverrun.Store(int64(time.Since(plannedEnd))) }()
	ctx, cancelDrain := context.WithDeadline(ctx, plannedEnd.Add(maxDrainOverrun))
	defer cancelDrain()
	b.drainBegan.Store(new(time.Now()))
	if !b.withdraw() { // the others keep sending clients here until its session has timed out
		b.drainBegan.Store(new(time.Now().Add(min(unannouncedDelay, b.config.DrainTime))))
	}
	b.writer.PrepareToLeave()
	if isLast && !b.awaitStandby(ctx) {
		return
	}
	for _, c := range b.openConnections() { // those in use learn it from their responses
		if !c.awaitsHeartbeat.Load() {
			c.DisconnectUnlessUsed(min(idleDisconnectAfter, b.config.DrainTime/4))
		}
	}
	// Some of the kept clients ask for metadata only when they are disconnected, and only a broker that they know. They get two
	// chances while this one can still name the others: first at a pause between requests, and then wherever their requests end.
	b.awaitDrained(ctx, func() bool { return b.drainElapsed(moveClientsFraction) })
	b.eachKept((*connection).DisconnectAfterResponse)
	b.awaitDrained(ctx, func() bool { return b.drainElapsed(keepClientsFraction) })
	b.eachKept((*connection).DisconnectIfHarmless)
	b.awaitDrained(ctx, func() bool { return b.drainElapsed(1) })
	overtime, cancel := context.WithTimeout(ctx, min(maxDrainOvertime, b.config.DrainTime))
	defer cancel()
	b.awaitDrained(overtime, func() bool { return !slices.ContainsFunc(b.openConnections(), (*connection).needsOvertime) })
}

// ExpectStandby tells Drain that a sick broker returns to service once no other is left. If this one is the last, Drain then
// withdraws it, waits up to two seconds for that one, and directs the clients there.
func (b *Broker) ExpectStandby() { b.expectsStandby.Store(true) }

// maxStandbyWait is about twice the time in which a sick broker hears that it is needed, and registers.
const maxStandbyWait = 2 * time.Second

// awaitStandby reports whether another broker has come into service in time.
func (b *Broker) awaitStandby(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, min(maxStandbyWait, b.config.DrainTime))
	defer cancel()
	for !b.brokers.HasOthers(ctx) {
		if b.isClosing() || sleep.For(ctx, drainPoll) != nil {
			return false
		}
	}
	return true
}

// needsOvertime reports whether a client would come to harm if the broker closed before the client has left by itself.
func (c *connection) needsOvertime() bool { return c.ProducesWithoutAcks() || c.awaitsHeartbeat.Load() }

// eachKept calls do for each connection whose client is served instead of being redirected.
func (b *Broker) eachKept(do func(*connection)) {
	for _, c := range b.openConnections() {
		if c.kept.Load() {
			do(c)
		}
	}
}

// awaitDrained waits until done is true, or the drain has lost its purpose: ctx has ended, no other broker is left, or Close was
// called.
func (b *Broker) awaitDrained(ctx context.Context, done func() bool) {
	for !done() && ctx.Err() == nil && b.brokers.HasOthers(ctx) && !b.isClosing() {
		sleep.For(ctx, drainPoll)
	}
}

// unannouncedDelay postpones a drain whose announcement has failed, for example because the leader's disk hangs.
const unannouncedDelay = 7 * time.Second

// withdraw takes this broker out of service permanently, and reports whether the other brokers know that.
func (b *Broker) withdraw() (announced bool) {
	b.resignGroups()
	ctx, cancel := context.WithTimeout(b.ctx, leaveTimeout)
	defer cancel()
	return b.brokers.Leave(ctx)
}

// resignTimeout bounds the wait for the offset commits that were accepted.
const resignTimeout = time.Second

func (b *Broker) resignGroups() {
	ctx, cancel := context.WithTimeout(b.ctx, resignTimeout)
	defer cancel()
	b.groups.Resign(ctx)
}
