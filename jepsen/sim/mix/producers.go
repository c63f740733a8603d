package mix

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// hotKeys are in each partition. Only the keys of moveKeys are in several.
	hotKeys = 12
	// transactionTimeout is short, so that a transaction outlasts it within a seed.
	transactionTimeout = 3 * time.Second
)

// MaxRequestBytes is the largest request that the clients send.
const MaxRequestBytes = 512 << 10

// sent is a record with its entry in the ledger.
type sent struct {
	*write
	record *kgo.Record
}

// draft returns a random record that is not in the ledger yet. Some are tombstones, some are of the past, and some go to the bucket.
func (a *actor) draft(p partition) sent {
	w := &write{log: p, key: fmt.Sprintf("p%dk%d", p.index, a.random.IntN(1+a.random.IntN(hotKeys)))}
	if a.chance(10) {
		w.key = fmt.Sprintf("p%donce%d", p.index, a.random.Uint32())
	}
	r := &kgo.Record{Topic: p.Name, Partition: p.index, Key: p.encodeKey(w.key), Timestamp: time.Now().Truncate(time.Millisecond)}
	if !a.chance(12) {
		w.document = a.newDocument(p.topic)
		r.Value = p.encode(w.document)
	}
	// The minimum lag of compaction goes by timestamps, and its checker by the time of sending.
	if p.MinLag == 0 && a.chance(20) {
		r.Timestamp = r.Timestamp.Add(-oneOf(a.random, a.upTo(time.Second), a.upTo(5*time.Second), 30*time.Hour)).Truncate(time.Millisecond)
	}
	if a.chance(8) {
		addBallast(r, kafka.LargeBytes)
	}
	return sent{w, r}
}

func addBallast(r *kgo.Record, bytes int) {
	r.Headers = []kgo.RecordHeader{{Key: "ballast", Value: kafka.Ballast(bytes)}}
}

// producer is one instance of an idempotent producer of franz-go.
type producer struct {
	*actor
	instance    string
	client      *kgo.Client
	closeClient func()
	transaction *transaction // the open one
}

func (a *actor) newProducer(options ...kgo.Opt) *producer {
	codec := oneOf(a.random, kgo.NoCompression, kgo.NoCompression, kgo.GzipCompression, kgo.SnappyCompression, kgo.Lz4Compression,
		kgo.ZstdCompression)
	p := &producer{actor: a, instance: fmt.Sprint(a.name, "-", a.random.Uint32())}
	p.client, p.closeClient = a.connect(append([]kgo.Opt{
		a.library(), kgo.ProducerBatchCompression(codec()), kgo.ProducerLinger(oneOf(a.random, 0, 10*time.Millisecond)),
		kgo.ProducerOnDataLossDetected(func(topic string, partition int32) {
			a.observer.Fail("a broker misses records that %s has sent to %s/%d", a.name, topic, partition)
		}),
	}, options...)...)
	return p
}

// send does not wait. The channel gets the outcome.
func (p *producer) send(s sent) <-chan error {
	s.producer = p.instance
	s.transaction = p.transaction
	p.ledger.send(s.write, s.record)
	outcome := make(chan error, 1)
	p.client.Produce(context.Background(), s.record, func(r *kgo.Record, err error) {
		p.ledger.acknowledge(s.write, r.Offset, err)
		outcome <- err
	})
	return outcome
}

// flush waits for the outcome of all records.
func (p *producer) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	must.In("records are not acknowledged", func() { must.Do(p.client.Flush(ctx)) })
}

// produce has one producer after the other write to the shared topics.
func (a *actor) produce(ctx context.Context) {
	for a.busy.Err() == nil {
		options := []kgo.Opt{a.release()}
		if a.chance(50) {
			options = append(options, a.erratic())
		}
		a.newProducer(options...).live(ctx, oneOf(a.random, 40*time.Millisecond, 150*time.Millisecond), 0)
	}
}

// produceBulk fills objects, caches and responses.
func (a *actor) produceBulk(ctx context.Context) {
	for a.busy.Err() == nil {
		p := a.newProducer(kgo.ProducerBatchMaxBytes(MaxRequestBytes/2), kgo.BrokerMaxWriteBytes(MaxRequestBytes))
		p.live(ctx, 100*time.Millisecond, 8<<10<<a.random.IntN(4))
	}
}

// movingPrefix begins the keys that move between partitions.
const movingPrefix = "moving"

// moveKeys changes some keys of an upsert table one after the other, each time in any partition. Their timestamps tell the order.
func (a *actor) moveKeys(ctx context.Context) {
	p := a.newProducer()
	defer p.closeClient()
	isDeleted := map[string]bool{}
	for a.goesOn(300 * time.Millisecond) {
		s := a.draft(oneOf(a.random, partitionsOf(a.shared[0])...))
		s.key = fmt.Sprint(movingPrefix, a.random.IntN(hotKeys/2))
		deletes := s.document == nil || s.document.isDeletion
		isPartialUpdate := !deletes && s.document.omitsNote
		if isPartialUpdate && isDeleted[s.key] { // a database inserts a deleted row again with all its values
			continue
		}
		isDeleted[s.key] = deletes
		s.record.Key = s.log.encodeKey(s.key)
		s.record.Timestamp = time.Now().Truncate(time.Millisecond)
		p.send(s)
		p.flush(ctx)
		time.Sleep(2 * time.Millisecond)
	}
}

// live sends some bursts of records, which have up to so many further bytes.
func (p *producer) live(ctx context.Context, pause time.Duration, ballast int) {
	defer p.closeClient()
	for bursts := 20 + p.random.IntN(60); bursts > 0 && p.goesOn(pause); bursts-- {
		for range 1 + p.random.IntN(4) {
			s := p.draft(p.anyPartition())
			if ballast > 0 {
				addBallast(s.record, p.random.IntN(ballast))
			}
			p.send(s)
		}
		if p.chance(15) {
			p.flush(ctx)
		}
	}
	p.flush(ctx)
}

// transact has one instance of a transactional id after the other write to the shared topics. Each fences the one before.
func (a *actor) transact(ctx context.Context) {
	options := []kgo.Opt{kgo.TransactionalID(a.name), kgo.TransactionTimeout(transactionTimeout)}
	// With version 1 of the protocol, a late request can join the next transaction, as in Kafka. So only version 2 meets such requests.
	options = append(options, oneOf(a.random, kgo.MaxVersions(kversion.V3_7_0()), a.erratic(), kgo.MaxVersions(kversion.Stable())))
	for a.goesOn(retryPause / 2) {
		p := a.newProducer(options...)
		for a.goesOn(200*time.Millisecond) && must.Try(func() { p.runTransaction(ctx, options) }) == nil {
			continue
		}
		p.closeClient()
	}
}

// runTransaction fails when its producer cannot go on.
func (p *producer) runTransaction(ctx context.Context, options []kgo.Opt) {
	ctx, cancel := context.WithTimeout(ctx, 4*requestTimeout)
	defer cancel()
	must.Do(p.client.BeginTransaction())
	p.transaction = &transaction{name: fmt.Sprint(p.instance, "-", p.random.Uint64())}
	p.sendAndWait(ctx, partition{p.witness, 0}, p.anyPartition(), p.anyPartition())
	switch n := p.random.IntN(100); {
	case n < 4:
		successor := p.newProducer(options...)
		defer successor.closeClient()
		_, _, err := successor.client.ProducerID(ctx)
		must.Do(err)
		p.observer.Reach(fencedProducer)
		p.commitInVain(ctx)
	case n < 7:
		must.Do(sleep.For(p.busy, 2*transactionTimeout))
		p.observer.Reach(timedOut)
		p.commit(ctx) // it may succeed if a fault has kept the leader from the abort
	case n < 35:
		p.abort(ctx)
	default:
		must.Sleep(ctx, oneOf(p.random, 0, p.upTo(300*time.Millisecond), p.upTo(1500*time.Millisecond)))
		p.sendAndWait(ctx, p.anyPartition())
		p.commit(ctx)
	}
}

func (p *producer) sendAndWait(ctx context.Context, partitions ...partition) {
	var outcomes []<-chan error
	for _, to := range partitions {
		for range 1 + p.random.IntN(2) {
			outcomes = append(outcomes, p.send(p.draft(to)))
		}
	}
	must.Do(p.client.Flush(ctx))
	for _, outcome := range outcomes {
		must.Do(<-outcome)
	}
}

func (p *producer) abort(ctx context.Context) {
	must.Sleep(ctx, p.upTo(500*time.Millisecond))
	must.Do(p.client.EndTransaction(ctx, kgo.TryAbort))
}

func (p *producer) commit(ctx context.Context) {
	p.ledger.update(func() { p.transaction.commitSent = time.Now() })
	must.Do(p.client.EndTransaction(ctx, kgo.TryCommit))
	p.ledger.update(func() { p.transaction.isCommitted = !p.ledger.isProvisional })
}

// commitInVain is for a producer that is fenced. The ledger is not told of the commit, so no reader may get its records.
func (p *producer) commitInVain(ctx context.Context) {
	if p.chance(50) {
		p.sendAndWait(ctx, p.anyPartition())
	}
	if p.client.EndTransaction(ctx, kgo.TryCommit) == nil {
		p.observer.Fail("a fenced producer has committed %s", p.transaction.name)
	}
	must.Fail("it is fenced")
}
