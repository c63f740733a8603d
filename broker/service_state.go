package broker

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// InService reports whether the broker has a session with the control plane, and so accepts records.
func (b *Broker) InService() bool { return b.brokers.InService() }

// isOutOfService reports whether the broker turns its clients away. A draining broker has no session either, but still serves some.
func (b *Broker) isOutOfService() bool { return !b.brokers.InService() && !b.isDraining() }

// ID is the id under which the broker has last registered; 0 before that.
func (b *Broker) ID() int32 {
	id, _ := b.brokers.Self()
	return id
}

// PrepareWithdraw stops giving records to share groups until Rejoin, but accepts their acknowledgements. It reports whether
// all their locks have ended, so that Withdraw repeats no job. It does not block, and may be called repeatedly.
func (b *Broker) PrepareWithdraw() (ready bool) { return b.holder.Pause() }

// Withdraw takes the broker out of service until Rejoin. It is for a broker that cannot serve its clients while others can,
// for example because it has lost the object store. Its pending batches fail with a retriable error, and the others take its
// partitions and groups. It goes on storing batches with acks=0, as in a drain. For a planned stop, call Drain instead.
func (b *Broker) Withdraw(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	b.brokers.Suspend(ctx)
}

// Rejoin ends a Withdraw or PrepareWithdraw. It has no effect after Drain or Close.
func (b *Broker) Rejoin() {
	b.holder.Resume()
	b.brokers.Resume()
}

// shedInterval is how often a broker that is out of service disconnects clients.
const shedInterval = time.Second

// shedConnections runs until ctx ends. While the broker is out of service, it disconnects the clients that came through a load
// balancer: an error would bring them back to the same connection, so only its end takes them to another broker. It also closes
// stuck fetches.
func (b *Broker) shedConnections(ctx context.Context) {
	for wasOut := false; sleep.For(ctx, shedInterval) == nil; {
		isOut := b.isOutOfService()
		if isOut && (wasOut || b.brokers.Suspended()) {
			for _, c := range b.openConnections() {
				if c.isBalanced() {
					c.Disconnect()
				}
			}
		}
		if isOut {
			b.closeStuckFetches()
		}
		wasOut = isOut
	}
}

// stuckFetchAfter is how long a fetch may exceed its wait on a broker that is out of service.
const stuckFetchAfter = 8 * time.Second

// closeStuckFetches frees the consumers whose fetches still wait for a control plane that does not respond.
func (b *Broker) closeStuckFetches() {
	for _, c := range b.openConnections() {
		if due := c.fetchDue.Load(); due != 0 && time.Since(time.Unix(0, due)) > stuckFetchAfter && !c.local {
			c.Close()
		}
	}
}

// leaveTimeout bounds the announcement that this broker leaves. Without it, the others still notice, only later.
const leaveTimeout = 2 * time.Second
