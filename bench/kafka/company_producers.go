package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// The producer of each zone sends so many records a second to a quiet topic, and to the compacted one.
const quietPerSecond, compactedPerSecond = 1, 10

// companyProducer is the two producers of a zone.
type companyProducer struct {
	company *companyRun
	zone    string
	values  [][]byte
	// plain writes the bulk, the quiet and the compacted topics. A client of quiet topics alone would write through the Raft log.
	plain         *kgo.Client
	transactional *kgo.Client
}

// pacedTopic is what one producer sends to one topic.
type pacedTopic struct {
	topic     *companyTopic
	start     time.Time
	perSecond float64
	sent      int64
}

func (t *pacedTopic) nextDue() time.Time {
	return t.start.Add(time.Duration(float64(t.sent) / t.perSecond * float64(time.Second)))
}

// sharedLatencies are collected by several goroutines.
type sharedLatencies struct {
	mu  sync.Mutex
	all latencies
}

func (l *sharedLatencies) add(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, took)
}

// transactionTally covers the whole run.
type transactionTally struct{ committed, aborted atomic.Int64 }

func (c *companyRun) newProducers() (producers []*companyProducer, _ error) {
	values := jsonRecords(distinctRecords)
	for _, zone := range zones {
		plain, plainErr := c.zoneClient(zone, batchingLikeJava(kgo.NoCompression())...)
		transactional, err := c.zoneClient(zone, append(batchingLikeJava(kgo.NoCompression()), kgo.TransactionalID("company-"+zone))...)
		if err := errors.Join(plainErr, err); err != nil {
			return nil, err
		}
		producers = append(producers, &companyProducer{c, zone, values, plain, transactional})
	}
	return producers, nil
}

// record returns this producer's nth record of a topic. A small topic has keys, which spread its records over its partitions.
func (p *companyProducer) record(t *companyTopic, n int64) *kgo.Record {
	r := &kgo.Record{Topic: t.name, Value: p.values[n%int64(len(p.values))]}
	if t.updatesKeys {
		n %= p.company.keys
	}
	if t != p.company.bulk {
		r.Key = fmt.Appendf(nil, `{"id":"%s-%d"}`, p.zone, n)
	}
	return r
}

func (p *companyProducer) pacedTopics(began time.Time) []*pacedTopic {
	c := p.company
	paced := []*pacedTopic{
		{topic: c.bulk, start: began, perSecond: float64(recordsIn(c.rate)) / float64(len(zones))},
		{topic: c.compacted, start: began, perSecond: compactedPerSecond},
	}
	for i, t := range c.quietTopics {
		// The fraction of a second keeps the topics' records from being sent at the same instants.
		start := began.Add(c.firstRecordOf(i) + time.Second*time.Duration(i)/time.Duration(c.quiet))
		paced = append(paced, &pacedTopic{topic: t, start: start, perSecond: quietPerSecond})
	}
	return paced
}

// produce sends records until running ends, and waits for their acknowledgements. It fails if any record does.
func (p *companyProducer) produce(ctx, running context.Context) error {
	const tick = 10 * time.Millisecond
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	paced := p.pacedTopics(time.Now())
	for sleep.For(running, tick) == nil && ctx.Err() == nil {
		tickAt := time.Now()
		for _, t := range paced {
			for ; t.nextDue().Before(tickAt); t.sent++ {
				p.send(ctx, t, fail)
			}
		}
	}
	flushing, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := p.plain.Flush(flushing)
	return errors.Join(context.Cause(ctx), err)
}

// send times a record from when it was due, so that the wait for room in the client's buffer counts.
func (p *companyProducer) send(ctx context.Context, t *pacedTopic, fail context.CancelCauseFunc) {
	const timedEvery = 10
	due := t.nextDue()
	isTimed := t.sent%timedEvery == 0 && p.company.clock.isCounting.Load()
	p.plain.Produce(ctx, p.record(t.topic, t.sent), func(r *kgo.Record, err error) {
		if err != nil {
			fail(fmt.Errorf("producing to %s in zone %s: %w", r.Topic, p.zone, err))
			return
		}
		t.topic.acknowledge(r)
		if isTimed {
			p.company.produce.add(time.Since(due))
		}
	})
}

// transact begins five transactions a second until running ends. It aborts one that fails, as an application would.
// It gives up if the abort fails, or if several transactions in a row do.
func (p *companyProducer) transact(ctx, running context.Context) error {
	const interval, mostFailures = 200 * time.Millisecond, 5
	tally := &p.company.transactions
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for n, failures := int64(0), 0; running.Err() == nil; n++ {
		<-ticker.C
		err := p.commitOne(ctx, n)
		if err == nil {
			failures = 0
			tally.committed.Add(1)
			continue
		}
		failures++
		tally.aborted.Add(1)
		abortErr := p.transactional.EndTransaction(ctx, kgo.TryAbort)
		if abortErr != nil || failures == mostFailures {
			return fmt.Errorf("a transaction in zone %s: %w", p.zone, errors.Join(err, abortErr))
		}
	}
	return nil
}

func (p *companyProducer) commitOne(ctx context.Context, n int64) error {
	const recordsEach = 2
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	c := p.company
	var records []*kgo.Record
	for i := range int64(recordsEach) {
		records = append(records, p.record(c.transactional, n*recordsEach+i))
	}
	if err := p.transactional.BeginTransaction(); err != nil {
		return err
	}
	if err := p.transactional.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	isTimed := c.clock.isCounting.Load()
	took, err := timed(time.Now(), func() error { return p.transactional.EndTransaction(ctx, kgo.TryCommit) })
	if err != nil {
		return err
	}
	for _, r := range records {
		c.transactional.acknowledge(r)
	}
	if isTimed {
		c.commit.add(took)
	}
	return nil
}
