package broker

import (
	"bytes"
	"context"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// producing is a request with batches for partition 0 of a topic.
func producing(topic string, acks int16, batches ...[]byte) *kmsg.ProduceRequest {
	r := &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic}}}
	for _, b := range batches {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Records: b})
	}
	return r
}

func produced(response kmsg.Response) []kmsg.ProduceResponseTopicPartition {
	return response.(*kmsg.ProduceResponse).Topics[0].Partitions
}

func (l line) produce(topic string, batch []byte) kmsg.ProduceResponseTopicPartition {
	return produced(l.ask(producing(topic, -1, batch)))[0]
}

func (b *countedBroker) addTopicWith(t *testing.T, name string, config map[string]string) {
	id := store.TopicID{15: 1}
	copy(id[:], name)
	made, err := b.embedded.CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: name, NumPartitions: 1, Config: config}}})
	require.NoError(t, err)
	require.Equal(t, ops.None, made.Topics[0].Error)
}

func ofProducer(id int64, sequence int32) func(*kmsg.RecordBatch) {
	return func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = id, 0, sequence }
}

// Retention and look-ups by time go by what the state has, and consumers by the stored header.
func TestTheLargestTimestampIsTheRecords(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		topic := l.addTopic("orders")
		for i, claimed := range []int64{-1, 0, math.MaxInt64} {
			at := 1000 * int64(i+1)
			require.Zero(t, l.produce("orders",
				batchAt([]int64{at, at + 500, at + 1}, func(b *kmsg.RecordBatch) { b.MaxTimestamp = claimed })).ErrorCode)
			listed, err := b.embedded.ListOffsets(t.Context(),
				&ops.ListOffsetsRequest{Requests: []ops.ListOffset{{TopicID: topic.id, Timestamp: at}}})
			require.NoError(t, err)
			require.Equal(t, at+500, listed.Responses[0].Timestamp)

			fetched := l.ask(&kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
				{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 3 * int64(i), PartitionMaxBytes: 1 << 20}}}}})
			served := recordbatch.Batch(fetched.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
			require.True(t, served.Intact())
			require.Equal(t, at+500, served.MaxTimestamp())
		}
	})
}

func TestRefusalsAreExplainedWithinBounds(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		var logged bytes.Buffer
		b := startCounted(t, func(_ *raftnode.Config, c *Config) {
			c.Logger = slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
		})
		l := dialLine(t, b.addr)
		l.addTopic("orders")
		results := produced(l.ask(producing("orders", -1, slices.Repeat([][]byte{batchAt([]int64{5, math.MaxInt64}, nil)}, 1000)...)))
		require.Equal(t, kerr.InvalidTimestamp.Code, results[999].ErrorCode)
		require.Contains(t, *results[0].ErrorMessage, "message.timestamp.after.max.ms")
		require.EqualValues(t, 1, results[maxExplained-1].ErrorRecords[0].RelativeOffset)
		require.Nil(t, results[maxExplained].ErrorMessage)

		transactional := producing("orders", -1,
			slices.Repeat([][]byte{batchtest.Of(1, func(b *kmsg.RecordBatch) { b.Attributes = transactionalBit })}, 1000)...)
		transactional.TransactionID = new(strings.Repeat("t", 30_000))
		require.Equal(t, kerr.InvalidRequest.Code, produced(l.ask(transactional))[999].ErrorCode)
		require.NoError(t, b.Close())
		require.Equal(t, 2, strings.Count(logged.String(), "rejected a record batch"))
		require.Less(t, logged.Len(), 2000)
	})
}

func TestAcks(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l, good := dialLine(t, b.addr), batchtest.Of(1, nil)
		l.addTopic("orders")
		for _, acks := range []int16{2, -2} {
			require.Equal(t, kerr.InvalidRequiredAcks.Code, produced(l.ask(producing("orders", acks, good)))[0].ErrorCode)
		}
		l.send(producing("orders", 0, good))
		require.EqualValues(t, 1, l.produce("orders", good).BaseOffset, "acks=0 is stored, and not answered")

		for name, r := range map[string]*kmsg.ProduceRequest{
			"an unknown topic":      producing("none", 0, good),
			"a bad batch":           producing("orders", 0, good, good[:20]),
			"refused by the commit": producing("orders", 0, batchtest.Of(1, ofProducer(7, 5))),
		} {
			l := dialLine(t, b.addr)
			l.send(r)
			l.requireEnd(name)
		}
	})
}

func TestARepeatedBatchIsToldItsAppendTime(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		var clock atomic.Int64 // apart from the broker's, and never the same twice
		b := startCounted(t, func(c *raftnode.Config, _ *Config) {
			c.Now = func() time.Time { return time.Now().Add(time.Duration(1000+clock.Add(1)) * time.Millisecond) }
		})
		b.addTopicWith(t, "stamped", map[string]string{"message.timestamp.type": "LogAppendTime"})
		l, batch := dialLine(t, b.addr), batchAt([]int64{1000}, ofProducer(7, 0))
		first := l.produce("stamped", batch)
		require.Zero(t, first.ErrorCode)
		require.Greater(t, first.LogAppendTime, int64(1000))
		require.Equal(t, first, l.produce("stamped", batch))
	})
}

// oddBatch draws every field of a header from the values at which rules change.
func oddBatch(t *rapid.T) []byte {
	odd := func(name string, usual int64, others ...int64) int64 {
		if rapid.IntRange(0, 5).Draw(t, name+" is odd") < 5 {
			return usual
		}
		return rapid.SampledFrom(others).Draw(t, name)
	}
	times := rapid.SliceOfN(rapid.SampledFrom([]int64{1000, 0, -1, -2, math.MinInt64, math.MaxInt64}), 0, 3).Draw(t, "timestamps")
	return batchAt(times, func(b *kmsg.RecordBatch) {
		b.ProducerID = rapid.SampledFrom([]int64{-1, 0, 7, -2, math.MaxInt64, math.MinInt64}).Draw(t, "producer")
		b.ProducerEpoch = rapid.SampledFrom([]int16{0, 1, -1, -2, math.MaxInt16}).Draw(t, "epoch")
		b.FirstSequence = rapid.SampledFrom([]int32{0, 1, -1, math.MaxInt32, math.MinInt32}).Draw(t, "sequence")
		b.Attributes = int16(odd("attributes", 0, 1, 7, 1<<3, 1<<4, 1<<5, 1<<6, -1))
		b.FirstOffset = odd("base offset", 0, -1, math.MaxInt64)
		b.LastOffsetDelta = int32(odd("last delta", int64(b.LastOffsetDelta), -1, math.MaxInt32, math.MinInt32))
		b.NumRecords = int32(odd("count", int64(b.NumRecords), 0, math.MinInt32, math.MaxInt32))
		b.MaxTimestamp = odd("largest timestamp", 0, -1, math.MinInt64, math.MaxInt64)
	})
}

// The limits are low, so that a request also has more batches than one commit takes.
func TestWhateverThePortAcceptsTheControlPlaneAccepts(t *testing.T) {
	t.Parallel()
	b := startCounted(t, func(c *raftnode.Config, _ *Config) {
		c.Settings.Limits.Batches, c.Settings.InlineBytes = 4, ops.DefaultInlineBytes
	})
	b.addTopicWith(t, "plain", map[string]string{"message.timestamp.after.max.ms": "9223372036854775807", "diskless.latency": "bucket"})
	b.addTopicWith(t, "stamped", map[string]string{"message.timestamp.type": "LogAppendTime"})
	l, good := dialLine(t, b.addr), []byte(batchtest.Of(1, nil))
	ofSequences := []int16{0, kerr.NotEnoughReplicas.Code, kerr.OutOfOrderSequenceNumber.Code, kerr.InvalidProducerEpoch.Code}
	rapid.Check(t, func(t *rapid.T) {
		topic := rapid.SampledFrom([]string{"plain", "stamped"}).Draw(t, "topic")
		batches := rapid.SliceOfN(rapid.Custom(oddBatch), 1, 20).Draw(t, "batches")
		results := produced(l.ask(producing(topic, -1, append(batches, good)...)))
		require.Zero(t, results[len(batches)].ErrorCode, "the batch that shares their commit")
		for i, r := range results {
			if r.ErrorMessage == nil { // the port explains what it refuses
				require.Contains(t, ofSequences, r.ErrorCode, "batch %d", i)
			}
		}
	})
}

// severedPlane answers neither commits nor heartbeats while it is cut off.
type severedPlane struct {
	*api.Embedded
	cut     atomic.Bool
	waiting atomic.Int64 // commits
}

func (p *severedPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, opts ...api.Option) (*ops.CommitFileResponse, error) {
	if p.cut.Load() {
		p.waiting.Add(1)
		<-ctx.Done()
		return nil, ops.Errorf(ops.OutcomeUnknown, "no answer")
	}
	return p.Embedded.CommitFile(ctx, r, opts...)
}

func (p *severedPlane) BrokerHeartbeat(
	ctx context.Context, r *ops.BrokerHeartbeatRequest, opts ...api.Option,
) (*ops.BrokerHeartbeatResponse, error) {
	if p.waiting.Load() > 0 && p.cut.Load() {
		return nil, ops.Errorf(ops.NoLeader, "no answer")
	}
	return p.Embedded.BrokerHeartbeat(ctx, r, opts...)
}

func TestProducersLeaveABrokerThatIsCutOff(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		config := brokerConfig(t)
		config.NodeID, config.CommitInterval = "severed", time.Millisecond
		node := startCounted(t, func(c *raftnode.Config, _ *Config) { c.Settings.BrokerSessionMs = 1000 })
		plane := &severedPlane{Embedded: node.embedded}
		b, err := New(plane, objectstore.NewMemory(nil), config)
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		listener := simtime.Listen(t)
		go b.Serve(listener)
		l := dialLine(t, listener.Addr().String())
		l.addTopic("orders")
		stores := func(sequence int32) {
			require.Eventually(t, func() bool {
				r := l.produce("orders", batchtest.Of(1, ofProducer(7, sequence)))
				return r.ErrorCode == 0 && r.BaseOffset == int64(sequence)
			}, patience, 10*time.Millisecond)
		}
		stores(0)

		plane.cut.Store(true)
		sent := producing("orders", -1, batchtest.Of(1, ofProducer(7, 1)))
		queued := producing("orders", -1, batchtest.Of(1, ofProducer(7, 2)))
		l.send(sent)
		require.Eventually(t, func() bool { return plane.waiting.Load() > 0 }, patience, time.Millisecond)
		l.send(queued)
		require.Equal(t, kerr.RequestTimedOut.Code, produced(l.receive(sent))[0].ErrorCode, "its outcome is unknown")
		require.Contains(t, []int16{kerr.NotLeaderForPartition.Code, kerr.RequestTimedOut.Code}, produced(l.receive(queued))[0].ErrorCode)
		require.Equal(t, kerr.NotLeaderForPartition.Code, produced(l.ask(sent))[0].ErrorCode)
		unacknowledged := dialLine(t, listener.Addr().String())
		unacknowledged.send(producing("orders", 0, batchtest.Of(1, nil)))
		unacknowledged.requireEnd("acks=0")

		plane.cut.Store(false)
		stores(1)
		stores(2)
	})
}
