package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/redirect"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// This file moves producers to other brokers: after a change of the brokers (see package redirect), and during a drain.

const (
	// drainThrottle is the throttle time sent to a producer, so that it has no request in flight when it is disconnected.
	drainThrottle = 500 * time.Millisecond
	// throttledDisconnectAfter is the time between the last response to a throttled producer and its disconnection.
	throttledDisconnectAfter = 100 * time.Millisecond
	// acceptProduceFraction is the fraction of the drain time during which producers that may not retry are served.
	acceptProduceFraction = 0.5
)

// updateRedirects precedes the batches of a request, and finds out whether the brokers have changed.
func (p *produceCall) updateRedirects(ctx context.Context) {
	b := p.broker
	relocate := func() redirect.Relocation { return b.relocationFor(ctx, p.call) }
	p.call.conn.redirects.Update(b.brokers.Membership(), p.call.needs(clientlib.RepeatRedirects), b.isDraining(), relocate)
}

// shouldRedirect reports whether a batch is rejected so that its producer goes to another broker. A draining broker
// keeps the producers that it does not know. It also accepts the batches of known ones that may not retry, and moves those with
// moveByDisconnect. If that has not worked after half of the drain time, it returns an error, because the producer then at least
// knows what was stored.
func (p *produceCall) shouldRedirect(topic *ops.TopicInfo, partition int32, records recordbatch.Batch) bool {
	b := p.broker
	conn := p.call.conn
	switch {
	case p.request.Acks == 0 || conn.local:
		return false
	case !b.isDraining() || b.brokers.InService():
		return !p.purges && conn.redirects.Rejects(topic, partition, records)
	case b.behindBalancer(p.call) || !p.call.needs(clientlib.RedirectInDrain):
		conn.kept.Store(true)
		return false
	case p.purges: // moveBetweenTransactions has moved it by then, unless its transaction is long
		return b.drainElapsed(acceptProduceFraction)
	case records.ProducerID() < 0:
		return b.drainElapsed(acceptProduceFraction) && !p.call.needs(clientlib.ServePlainProducer)
	case p.call.needs(clientlib.RepeatRedirects):
		return conn.redirects.Rejects(topic, partition, records)
	}
	return true
}

// moveByDisconnect moves a producer without an error: the end of its connection makes it ask for metadata.
func (p *produceCall) moveByDisconnect() {
	if p.request.Acks == 0 {
		// It waits for no response, so it would overtake its records that are still being uploaded. Those that arrive during the
		// drain go inline, and follow the uploads.
		if p.inDrain || p.broker.drainElapsed(moveClientsFraction) {
			p.call.conn.DisconnectIfHarmless()
		}
		return
	}
	if !p.call.needs(clientlib.RedirectInDrain) { // the client might fail the request that waits for the throttle
		return
	}
	p.response.ThrottleMillis = max(p.response.ThrottleMillis, int32(drainThrottle.Milliseconds()))
	p.call.conn.DisconnectUnlessUsed(throttledDisconnectAfter)
}

// produceNamesLeader is the first version of Produce whose response can name a partition's leader (KIP-951).
const produceNamesLeader = 10

// nameLeader tells a redirected producer the new leader. The leader epoch has not risen, so most ask for metadata anyway.
// franz-go then retries here meanwhile; without the hint it would pause for up to five seconds.
func (p *produceCall) nameLeader(ctx context.Context, topic *ops.TopicInfo, result *kmsg.ProduceResponseTopicPartition) {
	if p.request.Version < produceNamesLeader {
		return
	}
	if p.leaders == nil {
		p.leaders = p.broker.leadersFor(ctx, p.call)
		for _, l := range p.leaders {
			p.response.Brokers = append(p.response.Brokers,
				kmsg.ProduceResponseBroker{NodeID: l.ID, Host: l.Host, Port: l.Port, Rack: l.Zone()})
		}
	}
	if leader := p.leaders.Of(topic, result.Partition); leader != nil {
		result.CurrentLeader.LeaderID = leader.ID
		result.CurrentLeader.LeaderEpoch = p.broker.leaderEpoch()
	}
}
