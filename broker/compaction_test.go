package broker

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
	"github.com/cpnode/cpnode/worker"
)

// countedStore counts the GETs of a broker, and can return zeros for them.
type countedStore struct {
	objectstore.Store
	gets    atomic.Int64
	damaged atomic.Bool
}

func (s *countedStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	s.gets.Add(1)
	if s.damaged.Load() {
		return io.NopCloser(bytes.NewReader(make([]byte, 1<<20))), nil
	}
	return s.Store.Get(ctx, key)
}

// compacting is a broker with the compacted topic t, and a compactor that runs when it is told to.
type compacting struct {
	*countedBroker
	t         *testing.T
	ctx       context.Context
	compactor *merge.Compactor
}

func startCompacting(t *testing.T) *compacting {
	b := startCounted(t, func(node *raftnode.Config, _ *Config) { node.ClockSettle = 0 })
	b.addTopicWith(t, "t", map[string]string{"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	prefix := func() string { return ObjectPrefix(b.config.ClusterID) }
	return &compacting{b, t, ctx, merge.NewCompactor(merge.DefaultCompactConfig(), b.embedded, b.bucket.Store, prefix, worker.Deps{})}
}

func (c *compacting) client(options ...kgo.Opt) *kgo.Client {
	return kafkaClient(c.t, append(options, kgo.SeedBrokers(c.addr), kgo.DefaultProduceTopic("t"))...)
}

// write sends a record for each key. Its value is its timestamp.
func (c *compacting) write(client *kgo.Client, at int64, keys ...string) {
	var records []*kgo.Record
	for i, key := range keys {
		records = append(records,
			&kgo.Record{Key: []byte(key), Value: fmt.Append(nil, at+int64(i)), Timestamp: time.UnixMilli(at + int64(i))})
	}
	require.NoError(c.t, client.ProduceSync(c.ctx, records...).FirstErr())
}

// compact runs passes until so many records and markers are removed.
func (c *compacting) compact(records int64) {
	for records > 0 {
		totals, err := c.compactor.RunOnce(c.ctx)
		require.NoError(c.t, err)
		records -= totals.Removed
	}
	require.Zero(c.t, records)
}

// read returns "offset key" of the committed records from one offset up to that of a record.
func (c *compacting) read(from, last int64, options ...kgo.Opt) (records []string) {
	client := c.client(append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(from)}}))...)
	defer client.Close()
	for at := int64(-1); at < last; {
		fetches := client.PollFetches(c.ctx)
		require.NoError(c.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { at, records = r.Offset, append(records, fmt.Sprintf("%d %s", r.Offset, r.Key)) })
	}
	return records
}

func TestCompactedTopicIsReadFromEveryOffset(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCompacting(t)
		producer := c.client()
		c.write(producer, 1000, "a", "b", "", "a")
		c.write(producer, 1004, "a", "a", "a")
		c.write(producer, 1007, "c", "a", "")
		c.compact(6)
		left, gets := []string{"1 b", "7 c", "8 a", "9 "}, c.bucket.gets.Load()
		for from, first := range []int{0, 0, 1, 1, 1, 1, 1, 1, 2, 3} {
			require.Equal(t, left[first:], c.read(int64(from), 9, kgo.FetchMaxPartitionBytes(1)), "from %d", from)
		}
		require.LessOrEqual(t, c.bucket.gets.Load()-gets, int64(4), "a GET for each pass at most, and a hedged one")
	})
}

func TestOffsetsByTimeAreThoseOfRecordsThatAreLeft(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCompacting(t)
		producer := c.client()
		c.write(producer, 9000, "a")
		c.write(producer, 1001, "b", "a", "c", "a")
		c.write(producer, 500, "d")
		c.compact(2)
		admin := kadm.NewClient(producer)
		for at, want := range map[int64]int64{0: 1, 1001: 1, 1002: 3, 1004: 4, 1005: 6} { // kadm answers the end for none
			listed, err := admin.ListOffsetsAfterMilli(c.ctx, at, "t")
			require.NoError(t, err)
			require.Equal(t, want, listed["t"][0].Offset, "at %d", at)
		}
		listed, err := admin.ListMaxTimestampOffsets(c.ctx, "t")
		require.NoError(t, err)
		require.Equal(t, [2]int64{4, 1004}, [2]int64{listed["t"][0].Offset, listed["t"][0].Timestamp})
	})
}

func TestCompactedLogEndsInAGapBeforeAnOpenTransaction(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCompacting(t)
		producer := c.client(kgo.TransactionalID("app"))
		for _, commit := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			require.NoError(t, producer.BeginTransaction())
			c.write(producer, 1000, "a", "b")
			require.NoError(t, producer.EndTransaction(c.ctx, commit))
		}
		require.NoError(t, producer.BeginTransaction())
		c.write(producer, 1000, "c")
		c.compact(4)

		r := &kmsg.FetchRequest{Version: 11, IsolationLevel: 1, MaxBytes: 1 << 20, MaxWaitMillis: 60_000, MinBytes: 1, SessionEpoch: -1,
			Topics: []kmsg.FetchRequestTopic{{
				Topic:      "t",
				Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 2, CurrentLeaderEpoch: -1, PartitionMaxBytes: 1 << 20}},
			}}}
		p := dialLine(t, c.addr).ask(r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Len(t, p.RecordBatches, recordbatch.HeaderBytes)
		empty := recordbatch.Batch(p.RecordBatches)
		require.EqualValues(t, 6, p.LastStableOffset)
		require.EqualValues(t, 5, empty.BaseOffset()+int64(empty.LastDelta()))
		require.Empty(t, p.AbortedTransactions, "without its marker the abort would hide the producer's next records")

		require.NoError(t, producer.EndTransaction(c.ctx, kgo.TryCommit))
		require.Equal(t, []string{"0 a", "1 b", "6 c"}, c.read(0, 6))
	})
}

// keyed has a record for each key, at its time.
func keyed(keys [][]byte, times ...int64) recordbatch.Batch {
	return batchAt(make([]int64, len(keys)), func(b *kmsg.RecordBatch) {
		b.Records = nil
		for i, key := range keys {
			r := kmsg.Record{OffsetDelta: int32(i), Key: key, Value: make([]byte, 8)}
			if i < len(times) {
				r.TimestampDelta64 = times[i]
			}
			if i%2 == 1 { // such a record is validated by other code
				r.Headers = []kmsg.Header{{Key: "h"}}
			}
			r.Length = int32(len(r.AppendTo(nil)) - 1)
			b.Records = r.AppendTo(b.Records)
		}
	})
}

func TestMarkedTopicRefusesRecordsWithoutAKey(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCompacting(t)
		l, key, late := dialLine(t, c.addr), []byte("k"), time.Now().Add(48*time.Hour).UnixMilli()
		send := func(b recordbatch.Batch) string {
			result := l.produce("t", b)
			said, _, _ := strings.Cut(fmt.Sprint(kerr.ErrorForCode(result.ErrorCode)), ":")
			for _, r := range result.ErrorRecords {
				said += fmt.Sprint(" ", r.RelativeOffset)
			}
			return said
		}
		require.Equal(t, "INVALID_RECORD 1 2", send(keyed([][]byte{key, nil, nil, {}, {}})))
		require.Equal(t, "INVALID_RECORD 0", send(keyed([][]byte{nil, key}, late)))
		require.Equal(t, "INVALID_TIMESTAMP 0 1", send(keyed([][]byte{key, nil}, late)))
		require.Len(t, l.produce("t", keyed(make([][]byte, 50))).ErrorRecords, recordbatch.MaxOutside)
		require.Zero(t, l.produce("t", keyed([][]byte{{}, {}, key})).BaseOffset, "nothing was stored before")

		require.NoError(t, l.alter("t", false, setting("cleanup.policy", "delete")))
		require.Zero(t, l.produce("t", keyed([][]byte{nil})).ErrorCode)
		require.NoError(t, l.alter("t", false, setting("cleanup.policy", "delete,compact")))
		require.Equal(t, "INVALID_RECORD 0", send(keyed([][]byte{nil})))
	})
}

// replace is AlterConfigs, with keys and values in turn.
func (l line) replace(topic string, validateOnly bool, config ...string) error {
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	for pair := range slices.Chunk(config, 2) {
		resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	return l.errorOf(&kmsg.AlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.AlterConfigsRequestResource{resource}})
}

const minLag, maxLag = "min.compaction.lag.ms", "max.compaction.lag.ms"

func TestMinimumLagAboveTheMaximumIsRefused(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCompacting(t).addr)
		require.NoError(t, l.alter("t", false, setting(minLag, "10"), setting(maxLag, "10")))
		for _, validateOnly := range []bool{true, false} {
			require.Equal(t, kerr.InvalidConfig,
				l.errorOf(&kmsg.CreateTopicsRequest{Version: 4, ValidateOnly: validateOnly, Topics: []kmsg.CreateTopicsRequestTopic{{
					Topic: "new", NumPartitions: 1, ReplicationFactor: -1,
					Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: minLag, Value: new("2")}, {Name: maxLag, Value: new("1")}}}}}))
			require.Equal(t, kerr.InvalidConfig, l.alter("t", validateOnly, setting(minLag, "11")))
			require.Equal(t, kerr.InvalidConfig, l.alter("t", validateOnly, setting(maxLag, "9")))
			require.Equal(t, kerr.InvalidConfig, l.replace("t", validateOnly, minLag, "21", maxLag, "20"))
		}
		require.NoError(t, l.alter("t", true, setting(minLag, "11"), unsetting(maxLag)))
		require.NoError(t, l.replace("t", true, minLag, "11"))
		require.NoError(t, l.replace("t", false, maxLag, "9"))
	})
}

func TestLagsOfAnEarlierReleaseRefuseNoOtherChange(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, present := startCompacting(t), map[string]string{minLag: "2", maxLag: "1"}
		topic := &ops.TopicInfo{Config: present}
		require.Zero(t, b.checkLags(topic, &ops.CreateTopic{Config: map[string]string{minLag: "2", "segment.ms": "5"}}))
	})
}

// unmarked creates topics as an earlier release did.
type unmarked struct{ *ops.CreateTopicsRequest }

func (u unmarked) Begin(s ops.Settings) ops.Steps {
	s.Compaction = false
	return u.CreateTopicsRequest.Begin(s)
}

func TestSettingTheSamePolicyAgainMarksNoOlderTopic(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		_, err := b.node.Propose(t.Context(), unmarked{&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
			{TopicID: newTopicID(), TopicName: "t", NumPartitions: 1, Config: map[string]string{"cleanup.policy": "compact"}}}}})
		require.NoError(t, err)
		l := dialLine(t, b.addr)
		require.NoError(t, l.replace("t", false, "cleanup.policy", "compact", "segment.ms", "5"))
		require.NoError(t, l.replace("t", false, "cleanup.policy", "delete,compact"))
		require.NoError(t, l.alter("t", false, setting("cleanup.policy", "compact")))
		require.NoError(t, l.alter("t", false,
			configOp{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpAppend, Value: new("compact")}))
		require.Zero(t, l.produce("t", keyed([][]byte{nil})).ErrorCode)

		require.NoError(t, l.replace("t", false))
		require.NoError(t, l.replace("t", false, "cleanup.policy", "compact"))
		require.Equal(t, kerr.InvalidRecord.Code, l.produce("t", keyed([][]byte{nil})).ErrorCode, "the policy has gained the word")
	})
}

func TestDeleteRecordsRequiresThePolicyDelete(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCompacting(t).addr)
		r := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}},
		}}}
		require.Equal(t, kerr.PolicyViolation, l.errorOf(r))
		require.NoError(t, l.alter("t", false, setting("cleanup.policy", "compact,delete")))
		require.NoError(t, l.errorOf(r))
	})
}
