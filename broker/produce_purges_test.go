package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestLibrdkafkaAbortsATransactionThatWasNotOpened(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		for software, want := range map[string]error{"librdkafka": nil, "apache-kafka-java": kerr.InvalidTxnState} {
			p := dialWith(t, b.addr, software).initTransactor(software, firstProtocol)
			require.NoError(t, p.errorOf(p.addRequest(0)))
			p.finish(true)
			p = p.on(dialWith(t, b.addr, software))
			require.Equal(t, want, p.errorOf(p.endRequest(false)), software)
			require.Equal(t, "CompleteCommit", p.describe().State)
		}
	})
}

func TestLibrdkafkaGetsNoRetriableErrorForAGap(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		for software, want := range map[string]error{"librdkafka": kerr.UnknownProducerID, "apache-kafka-java": kerr.NotEnoughReplicas} {
			p := dialWith(t, b.addr, software).initTransactor(software, firstProtocol)
			p.write(0)
			p = p.on(dialWith(t, b.addr, software))
			p.sequences[0] += 2
			for range 2 { // the batch behind the gap, and its successor
				require.Equal(t, want, p.errorOf(p.batchRequest(0, transactionalBit)), software)
				p.sequences[0]++
			}
		}
	})
}

func TestLibrdkafkaBeginsAPartitionAfterAGap(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
		p.sequences[0] = 2
		require.Zero(t, p.write(0))
	})
}

func TestLibrdkafkaDoesNotBeginAPartitionBehindARejectedBatch(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
		require.NoError(t, p.errorOf(p.addRequest(0)))
		rejected := p.batchRequest(0, transactionalBit)
		rejected.Acks = 2 // it never reaches the writer
		require.Equal(t, kerr.InvalidRequiredAcks, p.errorOf(rejected))
		p.sequences[0]++
		require.Equal(t, kerr.UnknownProducerID, p.errorOf(p.batchRequest(0, transactionalBit)), "a retriable error would hang its abort")
		p.sequences[0] = 0
		require.Zero(t, p.write(0))
	})
}

func TestLibrdkafkaMovesToANewBrokerBetweenTransactions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
		p.write(0)
		moved, _ := b.join(t, "")
		p.write(moved)
		p.finish(true)
		p.write(moved) // so young a connection would make it back off
		b.connectionOf(p.line).openedAt.Store(new(time.Now().Add(-clientlib.BackoffResetAfter)))
		p.finish(true)
		p.requireDisconnected()

		p = p.on(dialWith(t, b.addr, "librdkafka"))
		for range 2 {
			p.write(0)
			p.finish(true)
		}
	})
}

func TestALongTransactionOfLibrdkafkaIsRedirectedLateInADrain(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
		require.NoError(t, p.errorOf(p.addRequest(0, 1)))
		b.startDrain(t, other)
		require.NoError(t, p.errorOf(p.batchRequest(0, transactionalBit)))
		b.skipDrainTo(acceptProduceFraction)
		require.Equal(t, kerr.NotLeaderForPartition, p.errorOf(p.batchRequest(1, transactionalBit)))
	})
}

func TestLibrdkafkaIsNotToldThatABatchWithReusedSequencesIsStored(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
		first := p.batchRequest(0, transactionalBit)
		p.write(0)
		require.NoError(t, p.errorOf(first), "a retry within the transaction")
		p.finish(false)
		require.NoError(t, p.errorOf(p.addRequest(0)))
		require.Equal(t, kerr.UnknownProducerID, p.errorOf(first))
		p.write(0)
		require.Equal(t, kerr.UnknownProducerID, p.errorOf(first), "also once its successor is stored")
	})
}

func TestALateBatchDoesNotTakeThePlaceOfLibrdkafkasNextOne(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
		p.on(dialWith(t, b.addr, "librdkafka")).write(0)
		next := p.batchRequest(0, transactionalBit)
		next.Topics[0].Partitions[0].Records = batchtest.Of(1, func(b *kmsg.RecordBatch) {
			b.Attributes = transactionalBit
			b.ProducerID = p.id
			b.ProducerEpoch = p.epoch
			b.FirstSequence = 0
			b.FirstTimestamp++
			b.MaxTimestamp++
		})
		require.Equal(t, kerr.UnknownProducerID, p.errorOf(next))
	})
}
