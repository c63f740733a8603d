package upstream

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/ops"
)

// maxRoundBytes keeps a request far below the source's socket.request.max.bytes.
const maxRoundBytes = 8 << 20

// Producer forwards the batches of one client connection, in rounds of one batch for each partition. More in flight
// would gain little, since Kafka handles a connection's requests one at a time, and it would accept the later batch of a
// new producer after it had rejected the first.
//
// The connection bounds the queue: by its pipelined requests, and by their memory.
type Producer struct {
	forwarder *Forwarder
	link      link
	sending   sync.WaitGroup

	// mu guards the fields below. It is not held during a request to the source.
	mu         sync.Mutex
	queue      []*batch
	running    bool
	throttleMs int32
}

// NewProducer returns a producer that has its own connections to the source, with the client's id.
func (f *Forwarder) NewProducer(clientID string) *Producer {
	return &Producer{forwarder: f, link: link{source: f.config.Source, silence: &f.silence, clientID: clientID}}
}

// Add queues batches. Each is sent at most once, and its Done is called with the result. ctx is that of the broker.
func (p *Producer) Add(ctx context.Context, batches []*write.Batch) {
	p.forwarder.pending.Add(int64(len(batches)))
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range batches {
		p.queue = append(p.queue, &batch{Batch: b, received: now})
	}
	if !p.running {
		p.running = true
		p.sending.Go(func() { p.run(ctx) })
	}
}

// TakeThrottle returns the longest throttle time that the source has imposed since the last call.
func (p *Producer) TakeThrottle() (ms int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ms = p.throttleMs
	p.throttleMs = 0
	return ms
}

// Close waits for the queued batches, and disconnects from the source.
func (p *Producer) Close() {
	p.sending.Wait()
	p.link.close()
}

func (p *Producer) run(ctx context.Context) {
	for round := p.nextRound(); len(round) > 0; round = p.nextRound() {
		round = slices.DeleteFunc(round, func(b *batch) bool { return !p.admit(ctx, b) })
		if len(round) > 0 {
			p.send(ctx, round)
		}
	}
}

// nextRound takes the oldest batch of each partition.
func (p *Producer) nextRound() (round []*batch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	taken := map[ops.LogRef]bool{}
	bytes := 0
	p.queue = slices.DeleteFunc(p.queue, func(b *batch) bool {
		if taken[b.Log] || bytes >= maxRoundBytes {
			return false
		}
		taken[b.Log] = true
		round = append(round, b)
		bytes += len(b.Records)
		return true
	})
	p.running = len(round) > 0
	return round
}

// admit reports whether a batch may be sent to the source. If not, it completes the batch with a retriable error.
func (p *Producer) admit(ctx context.Context, b *batch) bool {
	f := p.forwarder
	b.topic = f.config.Topic(ctx, b.Log.TopicID)
	switch {
	case b.topic == nil || !forwardsWrites(&b.topic.Migration) || time.Now().After(b.Deadline):
		f.sequences.failed(b)
	case f.sequences.admit(b):
		b.Records.MarkForwarded()
		return true
	}
	f.complete(b, errorResult(kerr.NotEnoughReplicas))
	return false
}

// forwardsWrites reports whether the source takes the writes to a topic now.
func forwardsWrites(m *ops.Migration) bool {
	return m.State == ops.StateClassic && m.HasSource() && !m.Reverting
}

// send sends one round, completes the batches that have failed, and queues the others for their confirmation.
func (p *Producer) send(ctx context.Context, round []*batch) {
	f := p.forwarder
	throttleMs, err := p.link.produce(ctx, round)
	if err != nil {
		f.config.Logger.Warn("migration: cannot forward records to the source", "client_id", p.link.clientID, "error", err)
	}
	p.mu.Lock()
	p.throttleMs = max(p.throttleMs, throttleMs)
	p.mu.Unlock()

	var accepted []*batch
	for _, b := range round {
		if b.result.Code == 0 {
			f.sequences.accepted(b)
			accepted = append(accepted, b)
			continue
		}
		f.sequences.failed(b)
		f.failed.Inc()
		f.complete(b, b.result)
	}
	f.confirm(ctx, accepted)
}
