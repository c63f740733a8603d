package broker

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// protocol has the request versions of one version of the transaction protocol.
type protocol struct{ produce, offsets, end int16 }

var firstProtocol, secondProtocol = protocol{10, 3, 4}, protocol{12, 5, 5}

func inBothProtocols(t *testing.T, test func(*testing.T, protocol)) {
	for i, p := range []protocol{firstProtocol, secondProtocol} {
		t.Run(fmt.Sprint("version ", i+1), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				test(t, p)
			})
		})
	}
}

// transactor is a transactional producer that sends raw requests about topic t0 and group g. A copy is its zombie.
type transactor struct {
	line
	protocol
	name      string
	id        int64
	epoch     int16
	sequences [2]int32 // the next ones, by partition
}

// startTransactor makes t0 with two partitions, and a producer.
func startTransactor(t *testing.T, p protocol) (*countedBroker, *transactor) {
	b := startCounted(t, func(node *raftnode.Config, _ *Config) { node.Settings.InlineBytes = ops.DefaultInlineBytes })
	b.addTopics(t, 1, 2)
	return b, dialLine(t, b.addr).initTransactor("app", p)
}

func initRequest(name string) *kmsg.InitProducerIDRequest {
	return &kmsg.InitProducerIDRequest{
		Version: 5, TransactionalID: &name, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
	}
}

func (l line) initTransactor(name string, p protocol) *transactor {
	l.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	a := l.ask(initRequest(name)).(*kmsg.InitProducerIDResponse)
	require.Zero(l.t, a.ErrorCode)
	return &transactor{line: l, protocol: p, name: name, id: a.ProducerID, epoch: a.ProducerEpoch}
}

// on is the same producer on another connection.
func (p *transactor) on(l line) *transactor {
	other := *p
	other.line = l
	return &other
}

// errorOf is the first error in the response to a request.
func (l line) errorOf(r kmsg.Request) error { return firstError(l.ask(r)) }

func firstError(response kmsg.Response) (err error) {
	eachNumber(reflect.ValueOf(response), "", "ErrorCode", func(_ string, code int64) {
		if err == nil {
			err = kerr.ErrorForCode(int16(code))
		}
	})
	return err
}

func (p *transactor) addRequest(partitions ...int32) *kmsg.AddPartitionsToTxnRequest {
	return &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t0", Partitions: partitions}}}
}

func (p *transactor) addGroupRequest() *kmsg.AddOffsetsToTxnRequest {
	return &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Group: "g"}
}

const transactionalBit, controlBit = 1 << 4, 1 << 5

// batchRequest has one record.
func (p *transactor) batchRequest(partition int32, attributes int16) *kmsg.ProduceRequest {
	r := producing("t0", -1, batchtest.Of(1, func(b *kmsg.RecordBatch) {
		b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence = attributes, p.id, p.epoch, p.sequences[partition]
	}))
	r.Version, r.TransactionID, r.Topics[0].Partitions[0].Partition = p.protocol.produce, new(p.name), partition
	return r
}

// offsetRequest is about partition 0.
func (p *transactor) offsetRequest(offset int64) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		Version:         p.offsets,
		TransactionalID: p.name,
		ProducerID:      p.id,
		ProducerEpoch:   p.epoch,
		Group:           "g",
		Generation:      -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "t0", TopicID: [16]byte{1}, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}},
		}},
	}
}

func (p *transactor) endRequest(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{Version: p.end, TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit}
}

// write returns the offset of the record.
func (p *transactor) write(partition int32) int64 {
	if p.protocol == firstProtocol {
		require.NoError(p.t, p.errorOf(p.addRequest(partition)))
	}
	response := p.ask(p.batchRequest(partition, transactionalBit))
	require.NoError(p.t, firstError(response))
	p.sequences[partition]++
	return produced(response)[0].BaseOffset
}

func (p *transactor) sendOffset(offset int64) {
	if p.protocol == firstProtocol {
		require.NoError(p.t, p.errorOf(p.addGroupRequest()))
	}
	require.NoError(p.t, p.errorOf(p.offsetRequest(offset)))
}

func (p *transactor) finish(commit bool) {
	const attempts = 5
	a := p.ask(p.endRequest(commit)).(*kmsg.EndTxnResponse)
	for n := 1; n < attempts && a.ErrorCode == kerr.CoordinatorLoadInProgress.Code; n++ { // as clients do, if the machine is busy
		a = p.ask(p.endRequest(commit)).(*kmsg.EndTxnResponse)
	}
	require.NoError(p.t, firstError(a))
	if p.protocol == secondProtocol {
		require.Equal(p.t, p.epoch+1, a.ProducerEpoch)
		p.id, p.epoch, p.sequences = a.ProducerID, a.ProducerEpoch, [2]int32{}
	}
}

func (p *transactor) describe() transactionState {
	request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}}
	return p.ask(request).(*kmsg.DescribeTransactionsResponse).TransactionStates[0]
}

// highWatermark is that of a partition of t0.
func (l line) highWatermark(partition int32) int64 {
	r := &kmsg.ListOffsetsRequest{Version: 1, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "t0", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, Timestamp: -1}}}}}
	return l.ask(r).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

// groupOffset is that of group g in partition 0 of t0.
func (l line) groupOffset(stable bool) (int64, error) {
	r := &kmsg.OffsetFetchRequest{
		Version: 7, Group: "g", RequireStable: stable, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t0", Partitions: []int32{0}}},
	}
	a := l.ask(r).(*kmsg.OffsetFetchResponse)
	require.Zero(l.t, a.ErrorCode)
	return a.Topics[0].Partitions[0].Offset, firstError(a)
}

func (l line) requireGroupOffset(stable bool, want int64) {
	l.t.Helper()
	offset, err := l.groupOffset(stable)
	require.NoError(l.t, err)
	require.Equal(l.t, want, offset)
}
