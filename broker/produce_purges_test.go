package broker

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/ops"
)

func TestLibrdkafkaAbortsATransactionThatWasNotOpened(t *testing.T) {
	t.Parallel()
	b := startDrainable(t)
	for software, want := range map[string]error{"librdkafka": nil, "apache-kafka-java": kerr.InvalidTxnState} {
		p := dialWith(t, b.addr, software).initTransactor(software, firstProtocol)
		require.NoError(t, p.errorOf(p.addRequest(0)))
		p.finish(true)
		p = p.on(dialWith(t, b.addr, software))
		require.Equal(t, want, p.errorOf(p.endRequest(false)), software)
		require.Equal(t, "CompleteCommit", p.describe().State)
	}
}

func TestLibrdkafkaGetsNoRetriableErrorForAGap(t *testing.T) {
	t.Parallel()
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
}

func TestLibrdkafkaBeginsAPartitionAfterAGap(t *testing.T) {
	t.Parallel()
	b := startDrainable(t)
	p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
	p.sequences[0] = 2
	require.Zero(t, p.write(0))
}

func TestLibrdkafkaDoesNotBeginAPartitionBehindARejectedBatch(t *testing.T) {
	t.Parallel()
	b := startDrainable(t)
	p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
	require.NoError(t, p.errorOf(p.addRequest(0)))
	rejected := p.batchRequest(0, transactionalBit)
	rejected.Acks = 2 // it never reaches the writer
	require.Equal(t, kerr.InvalidRequiredAcks, p.errorOf(rejected))
	p.sequences[0]++
	require.Equal(t, kerr.NotEnoughReplicas, p.errorOf(p.batchRequest(0, transactionalBit)))
	p.sequences[0] = 0
	require.Zero(t, p.write(0))
}

func TestLibrdkafkaIsRedirectedWhenItHasNoBatchInFlight(t *testing.T) {
	t.Parallel()
	b := startDrainable(t)
	other, _ := b.addBroker(t)
	p := dialWith(t, b.addr, "librdkafka").initTransactor("tx", firstProtocol)
	require.NoError(t, p.errorOf(p.addRequest(0, 1)))
	b.bucket.puts.Lock()
	release := sync.OnceFunc(b.bucket.puts.Unlock)
	defer release()
	p.send(p.batchRequest(0, transactionalBit))
	until(t, "a batch is in flight", func() bool { return !b.connectionOf(p.line).sender.IsIdle() })
	b.startDrain(t, other)
	call := &produceCall{broker: b.Broker, call: &call{conn: b.connectionOf(p.line)}, purges: true}
	require.True(t, call.postponesRedirect(ops.LogRef{}))
	release()
	_, err := p.frame()
	require.NoError(t, err)
	until(t, "the batch is complete", b.connectionOf(p.line).sender.IsIdle)
	require.Equal(t, kerr.NotLeaderForPartition, p.errorOf(p.batchRequest(1, transactionalBit)))
}
