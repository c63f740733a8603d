package brokertest_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

var ordersID = store.TopicID{0xa, 15: 1}

// restorable is a cluster of one node with the topic orders, which is restored from its bucket on the same port.
type restorable struct {
	*server.Server
	t      *testing.T
	config server.Config
	conn   net.Conn
	sent   int64 // batches, each with that number as its timestamp
}

// durable hides that a store is in memory, which would turn the archive off.
type durable struct{ objectstore.Store }

func startRestorable(t *testing.T) *restorable {
	c := server.DefaultConfig()
	c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr = "a", filepath.Join(t.TempDir(), "data"), unusedAddr(t)
	c.HTTPAddr, c.KafkaAddr, c.Objects, c.Logger = "", unusedAddr(t), durable{objectstore.NewMemory(nil)}, slog.New(slog.DiscardHandler)
	c.Kafka.CommitInterval, c.Kafka.InitialRebalanceDelay = time.Millisecond, 0
	r := &restorable{t: t, config: c}
	r.start()
	r.setPartitions(1)
	r.point() // the first base
	return r
}

func unusedAddr(t *testing.T) string {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	return addr
}

func (r *restorable) start() {
	s, err := server.Start(r.t.Context(), r.config)
	require.NoError(r.t, err)
	conn, err := net.Dial("tcp", r.config.KafkaAddr)
	require.NoError(r.t, err)
	r.t.Cleanup(func() {
		conn.Close()
		require.NoError(r.t, s.Close())
	})
	r.Server, r.conn = s, conn
	require.NoError(r.t, s.WaitReady(within(r.t, time.Minute)))
	for ctx := within(r.t, time.Minute); len(r.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Brokers) == 0; {
		require.NoError(r.t, ctx.Err())
	}
}

func (r *restorable) setPartitions(n int32) {
	_, err := r.Plane().CreateTopics(r.t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: ordersID, TopicName: "orders", NumPartitions: n}}})
	require.NoError(r.t, err)
}

// point archives the log, and returns its end.
func (r *restorable) point() archive.RestoreOptions {
	meta, err := r.Node().Committed(r.t.Context())
	require.NoError(r.t, err)
	response, err := r.Plane().RunWorker(r.t.Context(), &api.RunWorkerRequest{Worker: "archiver"})
	require.NoError(r.t, err)
	require.Equal(r.t, ops.None, response.Error, response.Message)
	return archive.RestoreOptions{ToIndex: meta.AppliedIndex}
}

// restore replaces the node, and returns the new leader epoch.
func (r *restorable) restore(to archive.RestoreOptions) int32 {
	require.NoError(r.t, r.Close())
	to.Objects, r.config.Node.DataDir = r.config.Objects, filepath.Join(r.t.TempDir(), "data")
	_, _, err := archive.Restore(r.t.Context(), to, r.config.Node.DataDir, raftnode.Peer{ID: "a", Addr: r.config.Node.RaftAddr})
	require.NoError(r.t, err)
	r.start()
	return r.Node().Lineage().LeaderEpoch
}

// gapEnd returns the offset at which the latest restore has continued the partition.
func (r *restorable) gapEnd() int64 {
	return r.epochEnd(0, -1, r.Node().Lineage().LeaderEpoch-1)[2]
}

func (r *restorable) ask(request kmsg.Request) kmsg.Response {
	require.NoError(r.t, r.conn.SetDeadline(time.Now().Add(20*time.Second)))
	_, err := r.conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1))
	require.NoError(r.t, err)
	var size uint32
	require.NoError(r.t, binary.Read(r.conn, binary.BigEndian, &size))
	frame := make([]byte, size)
	_, err = io.ReadFull(r.conn, frame)
	require.NoError(r.t, err)
	if request.IsFlexible() {
		frame = frame[1:]
	}
	response := request.ResponseKind()
	require.NoError(r.t, response.ReadFrom(frame[4:]))
	return response
}

// produce sends one record; producer -1 is not idempotent.
func (r *restorable) produce(producer int64, epoch int16, sequence int32) kmsg.ProduceResponseTopicPartition {
	r.sent++
	batch := batchtest.Of(1, func(b *kmsg.RecordBatch) {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence, b.FirstTimestamp, b.MaxTimestamp = producer, epoch, sequence, r.sent, r.sent
	})
	return r.ask(&kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

func (r *restorable) write(records int) {
	for range records {
		require.Zero(r.t, r.produce(-1, -1, -1).ErrorCode)
	}
}

// fetching would wait for longer than ask does.
func fetching(version int16, offset int64, current, lastFetched int32) *kmsg.FetchRequest {
	f, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.CurrentLeaderEpoch, p.LastFetchedEpoch, p.PartitionMaxBytes = offset, current, lastFetched, 1<<20
	f.Version, f.MinBytes, f.MaxWaitMillis = version, 1, 30_000
	f.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: ordersID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return f
}

func (r *restorable) fetch(f *kmsg.FetchRequest) kmsg.FetchResponseTopicPartition {
	return r.ask(f).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func epochsOfBatches(t *testing.T, p kmsg.FetchResponseTopicPartition) (epochs []int32) {
	require.Zero(t, p.ErrorCode)
	for rest := p.RecordBatches; len(rest) > 0; {
		var b kmsg.RecordBatch
		require.NoError(t, b.ReadFrom(rest))
		epochs, rest = append(epochs, b.PartitionLeaderEpoch), rest[12+b.Length:]
	}
	return epochs
}

// epochEnd returns the error code, the epoch and its end.
func (r *restorable) epochEnd(partition, current, asked int32) [3]int64 {
	p := r.ask(&kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
		{
			Topic: "orders", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{
				Partition: partition, CurrentLeaderEpoch: current, LeaderEpoch: asked,
			}},
		},
	}}).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
	return [3]int64{int64(p.ErrorCode), int64(p.LeaderEpoch), p.EndOffset}
}

// listOffset returns the error code, the epoch and the offset.
func (r *restorable) listOffset(current int32, timestamp int64) [3]int64 {
	p := r.ask(&kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: current, Timestamp: timestamp}}},
	}}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	return [3]int64{int64(p.ErrorCode), int64(p.LeaderEpoch), p.Offset}
}

func found(epoch int32, offset int64) [3]int64 { return [3]int64{0, int64(epoch), offset} }
func refusedWith(e *kerr.Error) [3]int64       { return [3]int64{int64(e.Code), -1, -1} }

func TestRestoreBeginsALeaderEpoch(t *testing.T) {
	t.Parallel()
	r := startRestorable(t)
	r.write(2)
	to := r.point()
	r.write(3)
	require.Equal(t, found(0, 5), r.epochEnd(0, 0, 0))
	epoch := r.restore(to)
	require.Positive(t, epoch)
	gapEnd := r.gapEnd()
	require.Greater(t, gapEnd, int64(store.MinOffsetGap))
	require.Equal(t, found(epoch, gapEnd), r.listOffset(epoch, -1), "before the epoch has records")
	r.write(4)

	metadata := r.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse)
	require.Equal(t, epoch, metadata.Topics[0].Partitions[0].LeaderEpoch)
	described := r.ask(&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1}).(*kmsg.DescribeTopicPartitionsResponse)
	require.Equal(t, epoch, described.Topics[0].Partitions[0].LeaderEpoch)
	for timestamp, want := range map[int64][3]int64{
		-2: found(0, 0), -1: found(epoch, gapEnd+4), -3: found(epoch, gapEnd+3), 2: found(0, 1), 3: found(epoch, gapEnd),
		99: found(-1, -1),
	} {
		require.Equal(t, want, r.listOffset(-1, timestamp), "timestamp %d", timestamp)
	}
	require.Equal(t, refusedWith(kerr.FencedLeaderEpoch), r.listOffset(0, -1))
	require.Equal(t, refusedWith(kerr.UnknownLeaderEpoch), r.listOffset(epoch+1, -1))
	for asked, want := range map[int32][3]int64{
		-1: found(-1, -1), 0: found(0, 2), epoch - 2: found(0, 2), epoch - 1: found(epoch-1, gapEnd),
		epoch: found(epoch, gapEnd+4), epoch + 1: found(-1, -1),
	} {
		require.Equal(t, want, r.epochEnd(0, epoch, asked), "epoch %d", asked)
	}
	require.Equal(t, refusedWith(kerr.FencedLeaderEpoch), r.epochEnd(0, 0, 0))
	require.Equal(t, refusedWith(kerr.UnknownLeaderEpoch), r.epochEnd(0, epoch+1, 0))
	r.setPartitions(2)
	require.Equal(t, found(0, 0), r.epochEnd(1, epoch, 0), "a partition that is added later has no record of an earlier epoch")
	require.Equal(t, found(epoch, 0), r.epochEnd(1, epoch, epoch))

	want := []int32{0, 0, epoch, epoch, epoch, epoch}
	for version := int16(4); version <= 18; version++ {
		require.Equal(t, want, epochsOfBatches(t, r.fetch(fetching(version, 0, epoch, -1))), "version %d", version)
		if version >= 9 {
			requireFenced(t, r, version, epoch, metadata.Brokers[0])
		}
	}
	requireDiverging(t, r, epoch)
}

func requireFenced(t *testing.T, r *restorable, version int16, epoch int32, leader kmsg.MetadataResponseBroker) {
	require.Equal(t, kerr.UnknownLeaderEpoch.Code, r.fetch(fetching(version, 5, epoch+1, -1)).ErrorCode)
	for _, offset := range []int64{r.gapEnd() + 3, r.gapEnd() + 4, r.gapEnd() + 5} { // below, at and above the high watermark
		response := r.ask(fetching(version, offset, 0, -1)).(*kmsg.FetchResponse)
		p := response.Topics[0].Partitions[0]
		require.Equal(t, kerr.FencedLeaderEpoch.Code, p.ErrorCode)
		require.Empty(t, p.RecordBatches)
		if version >= 12 {
			require.Equal(t, kmsg.FetchResponseTopicPartitionCurrentLeader{LeaderID: leader.NodeID, LeaderEpoch: epoch}, p.CurrentLeader)
		}
		if version >= 16 {
			require.Equal(t, []kmsg.FetchResponseBroker{{NodeID: leader.NodeID, Host: leader.Host, Port: leader.Port}}, response.Brokers)
		}
	}
}

func requireDiverging(t *testing.T, r *restorable, epoch int32) {
	for _, f := range []*kmsg.FetchRequest{fetching(12, 5, epoch, 0), fetching(18, 9, -1, 0), fetching(12, 1, epoch, epoch-2)} {
		p := r.fetch(f)
		require.Empty(t, epochsOfBatches(t, p))
		require.Equal(t, kmsg.FetchResponseTopicPartitionDivergingEpoch{Epoch: 0, EndOffset: 2}, p.DivergingEpoch)
	}
	require.Len(t, epochsOfBatches(t, r.fetch(fetching(12, 2, epoch, 0))), 4)
	require.Equal(t, kerr.OffsetOutOfRange.Code, r.fetch(fetching(12, 2, epoch, epoch+1)).ErrorCode)
}

// A partition at its high watermark is idle in its session, until a request changes no more than an epoch.
func TestFetchSessionChecksEpochs(t *testing.T) {
	t.Parallel()
	r := startRestorable(t)
	epoch := r.restore(r.point())
	r.write(1)
	var id, requests int32
	next := func(current, lastFetched int32, named bool) *kmsg.FetchResponse {
		f := fetching(12, r.gapEnd()+1, current, lastFetched)
		f.SessionID, f.SessionEpoch, f.MaxWaitMillis = id, requests, 1
		if !named {
			f.Topics = nil
		}
		response := r.ask(f).(*kmsg.FetchResponse)
		require.Zero(t, response.ErrorCode)
		id, requests = response.SessionID, requests+1
		return response
	}
	next(epoch, -1, true)
	require.Empty(t, next(epoch, -1, false).Topics)
	for _, named := range []bool{true, false} {
		require.Equal(t, kerr.FencedLeaderEpoch.Code, next(0, -1, named).Topics[0].Partitions[0].ErrorCode)
	}
	require.Zero(t, next(epoch, -1, true).Topics[0].Partitions[0].ErrorCode)
	for _, named := range []bool{true, false} {
		require.Zero(t, next(epoch, 0, named).Topics[0].Partitions[0].DivergingEpoch.EndOffset)
	}
	require.Empty(t, next(epoch, epoch, true).Topics)
}

// mergeAll replaces the rows of the partition by one, in an object with the given record batches.
func (r *restorable) mergeAll(content []byte) {
	rows := func() []ops.FoundBatch {
		response, err := r.Plane().FindBatches(r.t.Context(), &ops.FindBatchesRequest{
			Requests: []ops.FindBatches{{TopicID: ordersID, MaxPartitionFetchBytes: 1 << 20}}, FetchMaxBytes: 1 << 20, Inline: true,
		})
		require.NoError(r.t, err)
		return response.Responses[0].Batches
	}
	before, size := rows(), int64(len(content))
	require.NoError(r.t, r.config.Objects.Put(r.t.Context(), "merged", bytes.NewReader(content), size))
	_, err := r.Plane().MergeBatches(r.t.Context(), &ops.MergeBatchesRequest{ObjectKey: "merged", Format: 1, FileSize: size, Gathers: true,
		Batches: []ops.MergeBatch{{TopicID: ordersID, FirstBatchID: before[0].BatchID, Replaced: int64(len(before)), ByteSize: size}}})
	require.NoError(r.t, err)
	require.Len(r.t, rows(), 1)
}

// A merged row holds record batches of both sides of a restore, and the next restore undoes that one.
func TestEpochsOfAMergedRowAndOfAnUndoneRestore(t *testing.T) {
	t.Parallel()
	r := startRestorable(t)
	r.write(1)
	early := r.point()
	r.write(2)
	undo := r.point()
	undo.ClusterID = r.Node().Status().ClusterID
	wrong := r.restore(early)
	r.write(1)
	epoch := r.restore(undo)
	require.Greater(t, epoch, wrong)
	r.write(1)
	require.Equal(t, found(0, 3), r.epochEnd(0, epoch, wrong))

	gapEnd := r.gapEnd()
	before := r.fetch(fetching(12, 0, epoch, -1)).RecordBatches
	after := r.fetch(fetching(12, gapEnd, epoch, -1)).RecordBatches
	r.mergeAll(slices.Concat(before[:len(before)-len(after)], recordbatch.AppendGap(nil, gapEnd-3), after))
	require.Equal(t, []int32{0, 0, 0, epoch}, epochsOfBatches(t, r.fetch(fetching(12, 0, epoch, -1))))
	require.Equal(t, found(epoch, gapEnd), r.listOffset(epoch, r.sent))
}

func TestIdempotentProducerSkipsWhatARestoreLost(t *testing.T) {
	t.Parallel()
	r := startRestorable(t)
	const skips, bumps, continues = 1, 2, 3
	for sequence := range int32(7) {
		require.Zero(t, r.produce(skips, 0, sequence).ErrorCode)
	}
	require.Zero(t, r.produce(bumps, 0, 0).ErrorCode)
	require.Zero(t, r.produce(continues, 0, 0).ErrorCode)
	// The first refusal of a gap is retriable: the missing batches may be on their way.
	twice := func(producer int64, epoch int16, sequence int32) int16 {
		require.Equal(t, kerr.NotEnoughReplicas.Code, r.produce(producer, epoch, sequence).ErrorCode)
		return r.produce(producer, epoch, sequence).ErrorCode
	}
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, twice(skips, 0, 20), "before a restore")
	r.restore(r.point())

	require.EqualValues(t, 6, r.produce(skips, 0, 6).BaseOffset, "a repeat")
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, twice(skips, 0, 0), "a repeat that is no longer remembered")
	require.Zero(t, twice(skips, 0, 20))
	require.EqualValues(t, 6, r.produce(skips, 0, 6).BaseOffset, "a repeat from before the gap")
	require.Equal(t, r.gapEnd(), r.produce(skips, 0, 20).BaseOffset, "a repeat of the batch after it")
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, twice(skips, 0, 30), "a second gap")
	require.Zero(t, twice(bumps, 1, 5), "its epoch began in the lost part")
	require.Zero(t, r.produce(continues, 0, 1).ErrorCode)
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, twice(continues, 0, 5), "it has lost nothing")
}

func TestReadOnlyClusterRefusesProduce(t *testing.T) {
	t.Parallel()
	r := startRestorable(t)
	r.write(1)
	to := r.point()
	to.ReadOnly, r.config.Kafka.InlineMaxBytes = true, 0
	r.restore(to)
	objects := func() (n int) {
		require.NoError(t, r.config.Objects.List(t.Context(), r.Node().Status().ClusterID, "", func(objectstore.Object) bool {
			n++
			return true
		}))
		return n
	}
	refused := r.produce(-1, -1, -1)
	require.Equal(t, kerr.PolicyViolation.Code, refused.ErrorCode)
	require.Contains(t, *refused.ErrorMessage, "this restored cluster is read-only")
	require.Zero(t, objects())

	member := client(t, r.config.KafkaAddr, kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("readers"))
	require.Equal(t, 1, member.PollFetches(within(t, 30*time.Second)).NumRecords())
	require.NoError(t, member.CommitUncommittedOffsets(within(t, 30*time.Second)))
}

// The consumers' positions are in the offset gap, and the running producer's sequence is ahead of the restored state.
// It also runs with -short, as the mutation tests do.
func TestRunningClientsSkipNoRecordAfterARestore(t *testing.T) {
	t.Parallel()
	r := startRestorable(t)
	var cut atomic.Bool
	dial := kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if cut.Load() {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	})
	producer := client(t, r.config.KafkaAddr, kgo.DefaultProduceTopic("orders"), kgo.StopProducerOnDataLossDetected())
	send := func(producer *kgo.Client, prefix string, n int) (values []string) {
		for i := range n {
			values = append(values, fmt.Sprint(prefix, i))
			require.NoError(t, producer.ProduceSync(within(t, time.Minute), kgo.StringRecord(values[i])).FirstErr())
		}
		return values
	}
	consumers := []*kgo.Client{
		client(t, r.config.KafkaAddr, dial, kgo.ConsumeTopics("orders")),
		client(t, r.config.KafkaAddr, dial, kgo.ConsumeTopics("orders"),
			kgo.ConsumerGroup("readers"), kgo.HeartbeatInterval(200*time.Millisecond)),
	}
	requireRead := func(want []string) {
		for i, c := range consumers {
			seen := map[string]bool{}
			for ctx := within(t, time.Minute); !seen[want[len(want)-1]]; {
				c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen[string(r.Value)] = true })
				require.NoError(t, ctx.Err())
			}
			require.Subset(t, slices.Collect(maps.Keys(seen)), want, "consumer %d", i)
		}
	}
	requireRead(send(producer, "kept", 5))
	require.NoError(t, consumers[1].CommitUncommittedOffsets(t.Context()))
	to := r.point()
	requireRead(send(producer, "lost", 5))
	cut.Store(true)
	r.restore(to)
	// The running producer depends on the epoch too, and its failure would hide what the consumers do.
	values := send(client(t, r.config.KafkaAddr, kgo.DefaultProduceTopic("orders")), "new", 10)
	cut.Store(false)
	requireRead(values)
	requireRead(send(producer, "continued", 2))
}
