package mix

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// longPoll is the max wait of a fetch that only a wake-up may end in time.
	longPoll = 30 * time.Second
	// wakeUpWithin is how long such a fetch may wait for an acknowledged record once the faults are over.
	wakeUpWithin = 8 * time.Second
	// quietRecords are written after all other writers have ended, when no other partition can cause a wake-up.
	quietRecords = 4
)

// idlePartition gets one record at a time, and no other until a waiting fetch has returned. In a busy partition the next record would
// hide a lost wake-up.
type idlePartition struct {
	*actor
	log         partition
	producer    *rawProducer
	isCommitted bool // the isolation level of the fetches
	// The fetch session. broker is nil after an error.
	broker                  *kgo.Broker
	machine                 int // the number of the broker's machine
	sessionID, sessionEpoch int32
	sessionOffset           int64
}

func (a *actor) watchIdlePartition(ctx context.Context) {
	name := a.name + a.suffix
	t := a.createTopic(ctx, Topic{Name: name, Partitions: 1, Format: PlainJSON, Latency: oneOf(a.random, "", "", "bucket")})
	p := &idlePartition{actor: a, log: partition{t, 0}, isCommitted: a.chance(60)}
	p.producer = a.newRawProducer(name, oneOf(a.random, transactionVersion1, transactionVersion2))
	defer p.producer.close()
	for a.goesOn(100 * time.Millisecond) {
		p.writeAndAwait(ctx)
	}
	<-a.settled.Done()
	for range quietRecords {
		// A broker stops watching the state after some seconds without consumers.
		must.Sleep(ctx, oneOf(a.random, 0, 0, a.upTo(3*time.Second)))
		p.writeAndAwait(ctx)
	}
}

// writeAndAwait writes one record at about the time when a fetch begins to wait for it.
func (p *idlePartition) writeAndAwait(ctx context.Context) {
	var end int64
	insist(ctx, "the end of "+p.log.String(), func(ctx context.Context) {
		end = p.listEnd(ctx, p.log, false)
		must.Hold(p.listEnd(ctx, p.log, true) == end, "a transaction is open")
	})
	if p.broker == nil || p.chance(30) {
		p.beginSession()
	}
	polling, stop := context.WithCancel(ctx)
	var poller sync.WaitGroup
	defer poller.Wait()
	defer stop()
	fetchDelay := oneOf(p.random, 0, 0, p.upTo(10*time.Millisecond), p.upTo(300*time.Millisecond))
	var pollErr error
	poller.Go(func() {
		defer stop()
		pollErr = must.Try(func() { p.poll(polling, end, fetchDelay) })
		if pollErr != nil {
			p.broker = nil
		}
	})
	must.Sleep(ctx, oneOf(p.random, 0, p.upTo(10*time.Millisecond), p.upTo(time.Second)))
	if p.write(ctx) != nil {
		return
	}
	select {
	case <-p.busy.Done():
	case <-polling.Done():
	}
	// A machine that loses power while it leaves never restarts, so nothing resets its connections.
	if sleep.For(polling, wakeUpWithin) == nil && !p.site.HasLeft(p.machine) {
		p.observer.Fail("a waiting fetch was not woken: offset %d of %s, read_committed: %t", end, p.log, p.isCommitted)
	}
	stop()
	poller.Wait()
	if pollErr == nil {
		p.observer.Reach(wokenFetch)
	}
}

// beginSession chooses a broker, and whether the fetches use a session.
func (p *idlePartition) beginSession() {
	const newSession, noSession = 0, -1
	p.machine = p.anyMachine()
	p.broker = p.direct.SeedBrokers()[p.machine]
	p.sessionID = 0
	p.sessionEpoch = oneOf[int32](p.random, newSession, newSession, noSession)
}

// poll fetches from an offset until a response has a record batch.
func (p *idlePartition) poll(ctx context.Context, offset int64, delay time.Duration) {
	must.Sleep(ctx, delay)
	for {
		request := fetchRequest(p.log, offset, p.isCommitted, fullFetch)
		request.MaxWaitMillis = int32(longPoll.Milliseconds())
		request.MinBytes = 1
		request.SessionID = p.sessionID
		request.SessionEpoch = p.sessionEpoch
		if p.sessionID != 0 && offset == p.sessionOffset { // an incremental fetch omits the partitions that have not changed
			request.Topics = nil
		}
		response := must.Get(request.RequestWith(ctx, p.broker))
		must.Do(kerr.ErrorForCode(response.ErrorCode))
		p.sessionID = response.SessionID
		p.sessionOffset = offset
		if p.sessionID != 0 {
			p.sessionEpoch++
		}
		if hasBatches(response) {
			return
		}
		must.Sleep(ctx, time.Millisecond)
	}
}

func hasBatches(response *kmsg.FetchResponse) bool {
	if len(response.Topics) == 0 {
		return false
	}
	result := onlyPartition(response)
	must.Do(kerr.ErrorForCode(result.ErrorCode))
	return len(result.RecordBatches) > 0
}

// write returns nil if a consumer of either isolation level has something to fetch. For a transaction, that takes its marker.
func (p *idlePartition) write(ctx context.Context) error {
	if p.chance(60) {
		to := p.producer.anyBroker() // not on the connection of the waiting fetch
		return p.submit(ctx, to, p.newPlainBatch(p.log, p.chance(30)))
	}
	if !p.producer.isOpen {
		p.producer.initialize(ctx)
	}
	err := p.producer.produce(ctx, p.log, 0)
	if err == nil {
		must.Sleep(ctx, p.upTo(300*time.Millisecond))
		p.producer.producerSession, err = p.producer.end(ctx, p.producer.producerSession, p.chance(70))
	}
	if err != nil {
		p.producer.initialize(ctx)
	}
	return err
}
