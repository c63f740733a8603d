package mix

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

// maxInFlight is how many batches of a producer a broker must recognize when they come again.
const maxInFlight = 5

// sequencer is an idempotent producer of one partition that sends single requests. Unlike a library, it repeats batches that were
// acknowledged, changes brokers in the middle of a window, and breaks the rules on purpose.
type sequencer struct {
	*actor
	log      partition
	id       int64
	epoch    int16
	sequence int32
	recent   []*batch // the last ones of this epoch
}

type batch struct {
	log     partition
	writes  []*write
	encoded []byte
}

// produceRaw has a sequencer for each partition.
func (a *actor) produceRaw(ctx context.Context) {
	sequencers := map[partition]*sequencer{}
	for a.goesOn(200 * time.Millisecond) {
		p := a.anyPartition()
		if sequencers[p] == nil {
			sequencers[p] = a.newSequencer(ctx, p)
		}
		s := sequencers[p]
		switch n := a.random.IntN(100); {
		case n < 45 || len(s.recent) == 0:
			s.sendWindow(ctx)
		case n < 81:
			s.repeat(ctx)
		case n < 91:
			s.sendInvalid(ctx, s.epoch, s.sequence+1+1000*a.random.Int32N(2), sequenceGap)
		default:
			s.bumpEpoch(ctx)
		}
	}
}

func (a *actor) newSequencer(ctx context.Context, p partition) *sequencer {
	s := &sequencer{actor: a, log: p}
	insist(ctx, "a producer id", func(ctx context.Context) {
		response := must.Get(kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, a.anyBroker()))
		must.Do(kerr.ErrorForCode(response.ErrorCode))
		s.id = response.ProducerID
		s.epoch = response.ProducerEpoch
	})
	return s
}

func (a *actor) newBatch(p partition, producer string, id int64, epoch int16, sequence int32) *batch {
	drafts := make([]sent, 1+a.random.IntN(4))
	for i := range drafts {
		drafts[i] = a.draft(p)
		drafts[i].producer = producer
	}
	return a.batchOf(drafts, id, epoch, sequence)
}

// batchOf enters records of one partition in the ledger, and encodes them.
func (a *actor) batchOf(drafts []sent, id int64, epoch int16, sequence int32) *batch {
	b := &batch{log: drafts[0].log}
	var records []*kgo.Record
	for _, s := range drafts {
		a.ledger.send(s.write, s.record)
		b.writes = append(b.writes, s.write)
		records = append(records, s.record)
	}
	b.encoded = kafka.Batch(id, epoch, sequence, records)
	return b
}

func produceRequest(p partition, records []byte) *kmsg.ProduceRequest {
	request := kmsg.NewPtrProduceRequest()
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: p.Name, TopicID: p.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.index, Records: records}},
	}}
	return request
}

// submit sends a batch once, and enters the outcome in the ledger.
func (a *actor) submit(ctx context.Context, to *kgo.Broker, b *batch) error {
	request := produceRequest(b.log, b.encoded)
	var base int64
	err := attempt(ctx, func(ctx context.Context) {
		result := must.Get(request.RequestWith(ctx, to)).Topics[0].Partitions[0]
		must.Do(kerr.ErrorForCode(result.ErrorCode))
		base = result.BaseOffset
	})
	for i, w := range b.writes {
		offset := base
		if base >= 0 {
			offset += int64(i)
		}
		a.ledger.acknowledge(w, offset, err)
	}
	return err
}

// stagger lets a request leave before the next.
func (a *actor) stagger() {
	time.Sleep(time.Microsecond + oneOf(a.random, 0, a.upTo(30*time.Millisecond)))
}

// sendWindow has several batches in flight, and then repeats those that have failed, in order.
func (s *sequencer) sendWindow(ctx context.Context) {
	var window []*batch
	for range 1 + s.random.IntN(maxInFlight) {
		b := s.newBatch(s.log, fmt.Sprint("sequencer-", s.id), s.id, s.epoch, s.sequence)
		s.sequence += int32(len(b.writes))
		window = append(window, b)
	}
	failures := make([]error, len(window))
	var inFlight sync.WaitGroup
	to := s.anyBroker()
	for i, b := range window {
		// Kafka takes any sequence from a producer that it does not know, so the first batch must not be overtaken.
		if len(s.recent) == 0 && i == 0 {
			s.store(ctx, b)
			continue
		}
		if s.chance(10) {
			to = s.anyBroker()
		}
		broker := to
		inFlight.Go(func() { failures[i] = s.submit(ctx, broker, b) })
		s.stagger()
	}
	inFlight.Wait()
	for i, b := range window {
		if failures[i] != nil {
			s.store(ctx, b)
		}
	}
	s.recent = append(s.recent, window...)
	s.recent = s.recent[max(len(s.recent)-maxInFlight, 0):]
}

// store sends a batch whose predecessors are acknowledged, until it is too.
func (s *sequencer) store(ctx context.Context, b *batch) {
	insist(ctx, "the acknowledgement of a batch", func(ctx context.Context) {
		err := s.submit(ctx, s.anyBroker(), b)
		if errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			s.observer.Fail("a broker misses acknowledged records before record %d of %s", b.writes[0].id, b.log)
		}
		must.Do(err)
	})
}

// repeat sends a stored batch again. The ledger demands the same offsets.
func (s *sequencer) repeat(ctx context.Context) {
	s.store(ctx, oneOf(s.random, s.recent...))
	s.observer.Reach(repeatedBatch)
}

// sendInvalid sends a batch that no broker may store. It might still arrive when its turn has come, so the sequencer then takes a new id.
func (s *sequencer) sendInvalid(ctx context.Context, epoch int16, sequence int32, reached Situation) {
	b := s.newBatch(s.log, "", s.id, epoch, sequence)
	s.ledger.update(func() {
		for _, w := range b.writes {
			w.isRejected = true
		}
	})
	err := s.submit(ctx, s.anyBroker(), b)
	if _, isRejection := errors.AsType[*kerr.Error](err); isRejection {
		s.observer.Reach(reached)
	}
	*s = *s.newSequencer(ctx, s.log)
}

// bumpEpoch begins the sequence anew, as Java's producer does after an error.
func (s *sequencer) bumpEpoch(ctx context.Context) {
	next := s.sequence
	s.epoch++
	s.sequence = 0
	s.recent = nil
	s.sendWindow(ctx)
	if s.chance(50) {
		s.sendInvalid(ctx, s.epoch-1, next, formerEpoch)
	}
}
