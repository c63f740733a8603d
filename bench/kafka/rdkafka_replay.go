package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/server/localcluster"
)

// rdkafkaInFlight is how many requests an idempotent producer of librdkafka has in flight on a connection.
const rdkafkaInFlight = 5

// rdkafkaReplay sends the requests that librdkafka 2 would, which needs cgo: transaction version 1, and one partition in each
// Produce. As in librdkafka, those have a connection of their own.
type rdkafkaReplay struct {
	brokers       []*kgo.Broker
	coordinator   *kgo.Broker // of the transaction and of the group; a follower
	topic, group  string
	transactional replayedProducer
	idempotent    replayedProducer
}

type replayedProducer struct {
	transactionalID *string
	id              int64
	epoch           int16
	sequences       [wideTransaction]int32
}

func (p *peer) replayRdkafka(ctx context.Context) (*rdkafkaReplay, error) {
	topic, err := p.createTopic(ctx, wideTransaction, byDefault)
	if err != nil {
		return nil, err
	}
	leader, err := p.cluster.Leader(ctx)
	if err != nil {
		return nil, err
	}
	versions := kversion.Stable()
	for key, last := range map[kmsg.Key]int16{
		kmsg.Produce: 10, kmsg.FindCoordinator: 2, kmsg.AddPartitionsToTxn: 0, kmsg.EndTxn: 1, kmsg.TxnOffsetCommit: 3,
	} {
		versions.SetMaxKeyVersion(key.Int16(), last)
	}
	k := &rdkafkaReplay{topic: topic.Topic, transactional: replayedProducer{transactionalID: &topic.Topic}}
	follower := p.cluster.Others(leader)[0]
	for _, n := range p.cluster.Nodes {
		c, err := kgo.NewClient(kgo.SeedBrokers(n.KafkaAddr), kgo.ClientID(clientID(n.ID)), kgo.MaxVersions(versions))
		if err != nil {
			return nil, err
		}
		p.onClose(c.Close)
		k.brokers = append(k.brokers, c.SeedBrokers()[0])
		if n == follower {
			k.coordinator = c.SeedBrokers()[0]
		}
	}
	for _, producer := range []*replayedProducer{&k.transactional, &k.idempotent} {
		if err := producer.init(ctx, k.coordinator); err != nil {
			return nil, err
		}
	}
	return k, k.findGroupAt(ctx, follower)
}

func (p *replayedProducer) init(ctx context.Context, at *kgo.Broker) error {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = p.transactionalID
	request.TransactionTimeoutMillis = int32(time.Minute.Milliseconds())
	response, err := request.RequestWith(ctx, at)
	if err != nil {
		return err
	}
	p.id = response.ProducerID
	p.epoch = response.ProducerEpoch
	return kerr.ErrorForCode(response.ErrorCode)
}

// findGroupAt tries names until a node coordinates the group.
func (k *rdkafkaReplay) findGroupAt(ctx context.Context, n *localcluster.Node) error {
	tries := 0
	return localcluster.Eventually(ctx, "a group at node "+n.ID, func() (bool, error) {
		tries++
		k.group = fmt.Sprint("group-", tries)
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKey: k.group}).RequestWith(ctx, k.coordinator)
		return err == nil && fmt.Sprintf("%s:%d", found.Host, found.Port) == n.KafkaAddr, err
	})
}

// transact adds partitions to a new transaction, and commits it after write.
func (k *rdkafkaReplay) transact(ctx context.Context, partitions []int32, write func() error) error {
	p := &k.transactional
	add := kmsg.AddPartitionsToTxnRequest{TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: k.topic, Partitions: partitions}}}
	added, err := add.RequestWith(ctx, k.coordinator)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	end := kmsg.EndTxnRequest{TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: true}
	ended, err := end.RequestWith(ctx, k.coordinator)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(ended.ErrorCode)
}

// produce writes one record to each of the partitions.
func (k *rdkafkaReplay) produce(ctx context.Context, at *kgo.Broker, p *replayedProducer, partitions []int32) error {
	var inFlight errgroup.Group
	inFlight.SetLimit(rdkafkaInFlight)
	for _, partition := range partitions {
		request := kmsg.ProduceRequest{TransactionID: p.transactionalID, Topics: []kmsg.ProduceRequestTopic{{
			Topic: k.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: p.nextBatch(partition)}},
		}}}
		inFlight.Go(func() error {
			response, err := request.RequestWith(ctx, at) // the client sets acks=all and its timeout
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		})
	}
	return inFlight.Wait()
}

func (p *replayedProducer) nextBatch(partition int32) []byte {
	const valueBytes, transactionalBit = 100, 1 << 4
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{Magic: 2, NumRecords: 1, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: p.id, ProducerEpoch: p.epoch, FirstSequence: p.sequences[partition]}
	p.sequences[partition]++
	if p.transactionalID != nil {
		b.Attributes = transactionalBit
	}
	record := kmsg.Record{Value: make([]byte, valueBytes)}
	record.Length = int32(len(record.AppendTo(nil)) - 1) // without its length of 0
	b.Records = record.AppendTo(nil)
	return encodeBatch(&b)
}

func (k *rdkafkaReplay) sendOffsets(ctx context.Context) error {
	p := &k.transactional
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Group: k.group}
	added, err := add.RequestWith(ctx, k.coordinator)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(added.ErrorCode); err != nil {
		return err
	}
	commit := kmsg.TxnOffsetCommitRequest{
		TransactionalID: *p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Group: k.group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: k.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}},
	}
	committed, err := commit.RequestWith(ctx, k.coordinator)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode)
}
