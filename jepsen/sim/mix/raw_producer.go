package mix

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The versions of the transaction protocol. With version 2 (KIP-890), partitions and groups join a transaction implicitly, and each
// transaction has a new producer epoch.
const (
	transactionVersion1 = 1
	transactionVersion2 = 2
)

// rawProducer is a transactional producer that sends single requests. Its methods send each request once, unless they say otherwise.
type rawProducer struct {
	*actor
	transactionalID string
	version         int
	producerSession
}

// producerSession is what InitProducerId begins. Its zero value is no session.
type producerSession struct {
	isOpen   bool
	id       int64
	epoch    int16
	sequence int32
}

// newRawProducer returns a producer with a client of its own, which close ends.
func (a *actor) newRawProducer(transactionalID string, version int) *rawProducer {
	own := &actor{generation: a.generation, name: a.name, random: a.random}
	versions := kversion.Stable()
	if version == transactionVersion1 {
		versions = oneOf(a.random, kversion.V3_7_0, kversion.V2_8_0)()
	}
	own.direct, own.close = own.connect(kgo.RequestRetries(0), kgo.MaxVersions(versions))
	own.admin = kadm.NewClient(own.direct)
	return &rawProducer{actor: own, transactionalID: transactionalID, version: version}
}

// initialize repeats InitProducerId until it succeeds. That aborts an open transaction, and fences all earlier requests.
func (p *rawProducer) initialize(ctx context.Context) {
	insist(ctx, "the producer id of "+p.transactionalID, func(ctx context.Context) {
		p.producerSession = must.Get(p.initProducerID(ctx, producerSession{}, transactionTimeout))
	})
}

// initProducerID returns the session that follows an earlier one (KIP-360). Without an earlier session, it begins a new instance.
func (p *rawProducer) initProducerID(ctx context.Context, earlier producerSession, timeout time.Duration) (next producerSession, _ error) {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = &p.transactionalID
	request.TransactionTimeoutMillis = int32(timeout.Milliseconds())
	if earlier.isOpen {
		request.ProducerID = earlier.id
		request.ProducerEpoch = earlier.epoch
	}
	err := attempt(ctx, func(ctx context.Context) {
		response := must.Get(request.RequestWith(ctx, p.direct))
		must.Do(kerr.ErrorForCode(response.ErrorCode))
		next = producerSession{isOpen: true, id: response.ProducerID, epoch: response.ProducerEpoch}
	})
	return next, err
}

// produce adds a record to the transaction. All records of a producer must go to one partition.
func (p *rawProducer) produce(ctx context.Context, to partition, value int64) error {
	if p.version == transactionVersion1 {
		if err := p.addPartition(ctx, to); err != nil {
			return err
		}
	}
	return p.sendRecord(ctx, to, value)
}

// addPartition sends AddPartitionsToTxn.
func (p *rawProducer) addPartition(ctx context.Context, to partition) error {
	request := &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: to.Name, Partitions: []int32{to.index}}},
	}
	return attempt(ctx, func(ctx context.Context) {
		added := must.Get(request.RequestWith(ctx, p.direct))
		must.Hold(len(added.Topics) > 0, "the response has no topic: %v", kerr.ErrorForCode(added.ErrorCode))
		must.Do(kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode))
	})
}

// sendRecord sends Produce.
func (p *rawProducer) sendRecord(ctx context.Context, to partition, value int64) error {
	request := produceRequest(to, kafka.TransactionalBatch(p.id, p.epoch, p.sequence, fmt.Append(nil, value)))
	request.TransactionID = &p.transactionalID
	p.sequence++
	return attempt(ctx, func(ctx context.Context) {
		must.Do(kerr.ErrorForCode(must.Get(request.RequestWith(ctx, p.anyBroker())).Topics[0].Partitions[0].ErrorCode))
	})
}

// sendOffsets adds offsets to the transaction.
func (p *rawProducer) sendOffsets(ctx context.Context, c offsetCommit) error {
	if p.version == transactionVersion1 {
		if err := p.addGroup(ctx, c.group); err != nil {
			return err
		}
	}
	return p.sendTxnOffsetCommit(ctx, c)
}

// addGroup sends AddOffsetsToTxn.
func (p *rawProducer) addGroup(ctx context.Context, group string) error {
	request := &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Group: group}
	return attempt(ctx, func(ctx context.Context) {
		must.Do(kerr.ErrorForCode(must.Get(request.RequestWith(ctx, p.direct)).ErrorCode))
	})
}

// sendTxnOffsetCommit returns the first error of the commit's partitions.
func (p *rawProducer) sendTxnOffsetCommit(ctx context.Context, c offsetCommit) error {
	topic := kmsg.TxnOffsetCommitRequestTopic{Topic: c.topic.Name, TopicID: c.topic.id}
	for _, index := range c.partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.TxnOffsetCommitRequestTopicPartition{Partition: index, Offset: c.offset, LeaderEpoch: -1, Metadata: c.metadata()})
	}
	request := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Topics: []kmsg.TxnOffsetCommitRequestTopic{topic},
		Group: c.group, MemberID: c.member, InstanceID: c.instance, Generation: c.epoch,
	}
	return attempt(ctx, func(ctx context.Context) {
		for _, result := range must.Get(request.RequestWith(ctx, p.coordinatorOf(ctx, c.group))).Topics[0].Partitions {
			must.Do(kerr.ErrorForCode(result.ErrorCode))
		}
	})
}

// end sends EndTxn for a session, which need not be the current one. It returns the session of the next transaction.
func (p *rawProducer) end(ctx context.Context, session producerSession, commit bool) (next producerSession, _ error) {
	request := &kmsg.EndTxnRequest{TransactionalID: p.transactionalID, ProducerID: session.id, ProducerEpoch: session.epoch, Commit: commit}
	err := attempt(ctx, func(ctx context.Context) {
		response := must.Get(request.RequestWith(ctx, p.direct))
		must.Do(kerr.ErrorForCode(response.ErrorCode))
		next = session
		if p.version == transactionVersion2 {
			next = producerSession{isOpen: true, id: response.ProducerID, epoch: response.ProducerEpoch}
		}
	})
	return next, err
}

// commitAlone runs a transaction that has only some offsets, and returns the error of TxnOffsetCommit. It commits the transaction even
// after an error, so that offsets which were stored despite that error become visible.
func (p *rawProducer) commitAlone(ctx context.Context, c offsetCommit) error {
	p.initialize(ctx)
	err := p.sendOffsets(ctx, c)
	if _, endErr := p.end(ctx, p.producerSession, true); endErr != nil {
		p.initialize(ctx)
	}
	return err
}
