package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const deadTopic = "dlq.jobs"

var (
	withLetters = []string{groupconfig.DeadLetterTopic.Name, deadTopic}
	withCopies  = []string{groupconfig.DeadLetterTopic.Name, deadTopic, groupconfig.DeadLetterCopy.Name, "true"}
)

// deadQueue is a queue with one worker, and the metrics of its broker.
type deadQueue struct {
	*queue
	*queueWorker
	t        *testing.T
	broker   *countedBroker
	registry *prometheus.Registry
}

func startDeadQueue(t *testing.T, config []string, options ...func(*Config)) *deadQueue {
	registry := prometheus.NewRegistry()
	b := startCounted(t, func(_ *raftnode.Config, c *Config) {
		c.Registerer = registry
		c.ShareGroups.Min.LockDuration = time.Millisecond
		c.ShareGroups.Min.MaxLocks = 1
		for _, set := range options {
			set(c)
		}
	})
	b.addTopics(t, 1, 4)
	q := newQueue(t, b.embedded, b.Broker, "t0", config...)
	return &deadQueue{q, q.worker(b.addr), t, b, registry}
}

func (q *deadQueue) metric(name string, labels ...string) int {
	return metric(q.t, q.registry, "cpnode_kafka_share_"+name, labels...)
}

// awaitFailures returns once the broker has tried again, and failed.
func (q *deadQueue) awaitFailures() {
	before := q.metric("dead_letter_failures_total")
	until(q.t, "two attempts fail", func() bool { return q.metric("dead_letter_failures_total") >= before+2 })
}

// write produces one batch, in the codec of the options.
func (q *deadQueue) write(records []*kgo.Record, options ...kgo.Opt) {
	options = append(options, kgo.SeedBrokers(q.broker.addr), kgo.DefaultProduceTopic("t0"), kgo.ManualFlushing(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(16<<20))
	client := kafkaClient(q.t, options...)
	for _, r := range records {
		client.Produce(q.t.Context(), r, func(_ *kgo.Record, err error) {
			if err != nil {
				q.t.Error(err)
			}
		})
	}
	require.NoError(q.t, client.Flush(q.t.Context()))
}

// rejectAll fetches and rejects the first so many records.
func (w *queueWorker) rejectAll(records int64) {
	require.Equal(w.t, fmt.Sprintf("0-%d x1", records-1), w.fetchExactly(int32(records)))
	require.NoError(w.t, w.ack(0, records-1, ackReject))
}

// addDeadTopic creates the topic, which allows dead letters unless the config says otherwise.
func (l line) addDeadTopic(partitions int32, config ...string) {
	topic := newTopic{Topic: deadTopic, NumPartitions: partitions, ReplicationFactor: -1}
	config = append([]string{topicconfig.DeadLetterEnable.Name, "true"}, config...)
	for i := 0; i < len(config); i += 2 {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config[i], Value: &config[i+1]})
	}
	require.Equal(l.t, []error{nil}, l.create(5, false, topic))
}

// deadLetters returns all records of a partition of the topic.
func (l line) deadLetters(partition int32) (letters []*kgo.Record) {
	for next := int64(0); ; {
		fetched := l.ask(fetchFrom(deadTopic, partition, next, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		var part kgo.FetchPartition
		part, next = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: next}, &fetched, kgo.DefaultDecompressor(), nil)
		require.NoError(l.t, part.Err)
		letters = append(letters, part.Records...)
		if next >= part.HighWatermark {
			return letters
		}
	}
}

// contents describes the letters of partition 0 as "offset key value", with - for null.
func (l line) contents() (all []string) {
	show := func(part []byte) string {
		if part == nil {
			return "-"
		}
		return fmt.Sprintf("%.20q", part)
	}
	for _, r := range l.deadLetters(0) {
		all = append(all, fmt.Sprintf("%s %s %s", r.Headers[2].Value, show(r.Key), show(r.Value)))
	}
	return all
}

func headersOf(letters []*kgo.Record) (all []string) {
	for _, r := range letters {
		var headers []string
		for _, h := range r.Headers {
			headers = append(headers, strings.TrimPrefix(h.Key, "__dlq.errors.")+"="+string(h.Value))
		}
		all = append(all, strings.Join(headers, " "))
	}
	return all
}

func (l line) setForGroup(key, value string) error {
	return l.errorOf(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q", Configs: []configOp{setting(key, value)},
	}}})
}

func TestRecordsThatAreGivenUpGetDeadLetters(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		q := startDeadQueue(t, append([]string{groupconfig.ShareDeliveryLimit.Name, "2", groupconfig.ShareLockDuration.Name,
			"500"}, withLetters...))
		q.addDeadTopic(2)
		q.fill(5)
		require.Equal(t, "0-4 x1", q.fetch(5))
		require.NoError(t, q.ack(0, 4, ackAccept, ackReject, ackGap, ackRelease, ackRelease))
		require.Equal(t, "3-3 x2", q.fetch(5))
		require.NoError(t, q.ack(3, 3, ackRelease))
		require.Equal(t, "4-4 x2", q.fetch(5), "its lock then expires")
		q.awaitStored("5")
		require.Equal(t, []string{
			"topic=t0 partition=0 offset=1 group=q delivery.count=1 message=Offset rejected by client.",
			"topic=t0 partition=0 offset=3 group=q delivery.count=2 message=Offset delivery count exceeded the threshold.",
			"topic=t0 partition=0 offset=4 group=q delivery.count=2 message=Offset delivery count exceeded the threshold.",
		}, headersOf(q.deadLetters(0)))
		require.Equal(t, []string{"1 - -", "3 - -", "4 - -"}, q.contents())
		require.WithinDuration(t, time.Now(), q.deadLetters(0)[0].Timestamp, 2*time.Second)

		q.partitions = []int32{3}
		q.fillOnce(3)
		q.rejectAll(1)
		until(t, "the letter is in partition 3 modulo 2", func() bool { return len(q.deadLetters(1)) == 1 })
		require.Equal(t, 4, q.metric("records_total", "dead_lettered"))
		require.Zero(t, q.metric("records_total", "not_copied"))
	})
}

func TestDeadLettersCopyWhatTheirTopicTakes(t *testing.T) {
	for name, c := range map[string]struct {
		config    []string
		want      []string
		notCopied int
	}{
		"everything": {
			[]string{"compression.type", "zstd", "message.timestamp.before.max.ms", "0"},
			[]string{`0 "k" "v"`, `1 - "keyless"`, `2 "tombstone" -`, `3 "" ""`, `4 "large" "xxxxxxxxxxxxxxxxxxxx"`}, 0,
		},
		"too small": {
			[]string{"max.message.bytes", "500"},
			[]string{`0 "k" "v"`, `1 - "keyless"`, `2 "tombstone" -`, `3 "" ""`, `4 - -`}, 1,
		},
		"compacted": {
			[]string{"cleanup.policy", "compact", "max.message.bytes", "500"},
			[]string{`0 "k" "v"`, `1 "t0/0/1/q" "keyless"`, `2 "tombstone" -`, `3 "" ""`, `4 "t0/0/4/q" ""`}, 1,
		},
		"validated": {
			[]string{"confluent.value.schema.validation", "true"},
			[]string{`0 - -`, `1 - -`, `2 "tombstone" -`, `3 - -`, `4 - -`}, 4,
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				q := startDeadQueue(t, withCopies)
				q.addDeadTopic(1, c.config...)
				q.write([]*kgo.Record{
					{Key: []byte("k"), Value: []byte("v"), Headers: []kgo.RecordHeader{{Key: "own"}}},
					{Value: []byte("keyless")}, {Key: []byte("tombstone")}, {Key: []byte{}, Value: []byte{}},
					{Key: []byte("large"), Value: []byte(strings.Repeat("x", 400))},
				}, kgo.ProducerBatchCompression(kgo.GzipCompression()))
				q.rejectAll(5)
				q.awaitStored("5")
				require.Equal(t, c.want, q.contents())
				require.Len(t, q.deadLetters(0)[0].Headers, 6)
				require.Equal(t, name == "everything", q.deadLetters(0)[0].Attrs.CompressionType() != 0)
				require.Equal(t, c.notCopied, q.metric("records_total", "not_copied"))
				require.Zero(t, q.metric("dead_letter_failures_total"))
			})
		})
	}
}

func TestManyCopiesTakeSeveralBatches(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const records = 300
		q := startDeadQueue(t, withCopies)
		q.addDeadTopic(1)
		valueOf := func(i int) []byte { return []byte(strings.Repeat(fmt.Sprintf("%4d", i), 5000)) }
		types := make([]int8, records)
		var all []*kgo.Record
		for i := range records {
			all = append(all, &kgo.Record{Value: valueOf(i)})
			types[i] = []int8{ackReject, ackAccept}[i%2]
		}
		q.write(all, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
		require.Equal(t, "0-299 x1", q.fetchExactly(records))
		before := q.broker.planeCalls(t)["commit-file OK"]
		require.NoError(t, q.ack(0, records-1, types...))
		q.awaitStored("300")
		letters := q.deadLetters(0)
		require.Len(t, letters, records/2)
		for i, r := range letters {
			require.Equal(t, valueOf(2*i), r.Value)
		}
		require.Equal(t, 3, q.broker.planeCalls(t)["commit-file OK"]-before, "for 3 MB")
	})
}

func TestRecordsWaitUntilTheirTopicTakesDeadLetters(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		q := startDeadQueue(t, append([]string{groupconfig.ShareMaxLocks.Name, "3"}, withLetters...))
		q.fill(9)
		q.rejectAll(1)
		q.awaitFailures()
		require.Equal(t, kerr.InvalidRecordState, q.ack(0, 0, ackAccept))
		for offset := int64(1); offset < 7; offset += 2 {
			require.Equal(t, fmt.Sprintf("%d-%d x1", offset, offset+1), q.fetchExactly(9), "finished records leave the window")
			require.NoError(t, q.ack(offset, offset+1, ackAccept))
		}
		require.Equal(t, "7-8 x1", q.fetchExactly(9))
		require.NoError(t, q.ack(7, 8, ackReject))
		q.fill(1)
		require.Empty(t, q.poll(), "dead letters fill the window")
		require.NoError(t, q.Close()) // and they are written without a member

		admin := dialLine(t, q.broker.addr)
		admin.addDeadTopic(1, topicconfig.DeadLetterEnable.Name, "false", "max.message.bytes", "100")
		q.awaitFailures()
		require.NoError(t, admin.alter(deadTopic, false, setting(topicconfig.DeadLetterEnable.Name, "true")))
		q.awaitFailures()
		require.Equal(t, "0, 0-0 x1, 1-6 finished, 7-8 x1", q.stored())
		require.Equal(t, 3, q.metric("dead_letters_waiting"))
		require.NoError(t, admin.alter(deadTopic, false, unsetting("max.message.bytes")))
		q.awaitStored("9")
		require.Equal(t, []string{"0 - -", "7 - -", "8 - -"}, admin.contents())
		until(t, "the partition is forgotten", func() bool { return q.metric("partitions") == 0 })
	})
}

func TestDeadLettersOfADeletedTopicWaitOrAreDropped(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		q := startDeadQueue(t, withLetters)
		q.addDeadTopic(1)
		q.fill(2)
		q.rejectAll(1)
		q.awaitStored("1")
		require.NoError(t, q.errorOf(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{deadTopic}, TimeoutMillis: 5000}))
		require.Equal(t, "1-1 x1", q.fetchExactly(1))
		require.NoError(t, q.ack(1, 1, ackReject))
		q.awaitFailures()
		require.Equal(t, "1, 1-1 x1", q.stored())
		q.configure(groupconfig.DeadLetterTopic.Name, "")
		q.awaitStored("2")
		require.Equal(t, 1, q.metric("records_total", "dead_lettered"))
	})
}

func TestDeadLetterTopicsCanBeCreatedAutomatically(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		q := startDeadQueue(t, withLetters, func(c *Config) { c.AutoCreateDeadLetterTopics = true })
		q.fill(1)
		q.rejectAll(1)
		q.awaitStored("1")
		require.Equal(t, []string{"0 - -"}, q.contents())
	})
}

// The control plane does not know the prefix, so a name without it can be stored.
func TestDeadLettersGoOnlyToTopicsWithThePrefix(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		q := startDeadQueue(t, withLetters, func(c *Config) { c.DeadLetterPrefix = "dead-" })
		q.addDeadTopic(1)
		q.fill(1)
		q.rejectAll(1)
		q.awaitFailures()
		require.Empty(t, q.contents())
		require.NoError(t, q.setForGroup(groupconfig.ShareRenew.Name, "false"), "the group's other keys can be changed")
	})
}

func TestDeadLetterOfARecordThatIsGoneHasNoCopy(t *testing.T) {
	t.Run("deleted", func(t *testing.T) {
		simtime.Run(t, func(t *testing.T) {
			q := startDeadQueue(t, withCopies)
			q.fill(2, 2, 2)
			require.Equal(t, "0-5 x1", q.fetchExactly(6))
			require.NoError(t, q.errorOf(q.ackRequest(ackOf(0, 0, ackReject), ackOf(4, 4, ackReject))))
			_, err := q.plane.DeleteRecords(t.Context(),
				&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: q.queue.topic, Offset: 3}}})
			require.NoError(t, err)
			q.awaitStored("0, 0-0 x1, 1-2 finished, 4-4 x1")
			require.NoError(t, q.errorOf(q.ackRequest(ackOf(1, 3, ackRelease, ackAccept, ackAccept), ackOf(5, 5, ackAccept))))
			q.addDeadTopic(1)
			q.awaitStored("6")
			require.Equal(t, []string{"0 - -", `4 - "v"`}, q.contents())
		})
	})
	t.Run("compacted", func(t *testing.T) {
		simtime.Run(t, func(t *testing.T) {
			c := startCompacting(t)
			producer := c.client()
			c.write(producer, 1000, "kept", "replaced")
			c.write(producer, 2000, "replaced")
			q := newQueue(t, c.embedded, c.Broker, "t", withCopies...)
			w := q.worker(c.addr)
			w.rejectAll(2)
			c.compact(1)
			w.addDeadTopic(1)
			q.awaitStored("2")
			letters := w.deadLetters(0)
			require.Equal(t, [][]byte{[]byte("kept"), nil}, [][]byte{letters[0].Key, letters[1].Key})
		})
	})
}

func TestDeadLettersOfATransactionBelongToNone(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, secondProtocol)
		q := newQueue(t, b.embedded, b.Broker, "t0", withCopies...)
		w := q.worker(b.addr)
		w.addDeadTopic(1)
		p.write(0)
		p.finish(false)
		w.rejectAll(2)
		q.awaitStored("2")
		require.Equal(t, []string{`0 - "v"`, "1 - -"}, w.contents(), "a marker is not copied")
		require.False(t, w.deadLetters(0)[0].Attrs.IsTransactional())
	})
}

func TestGroupThatReadsItsDeadLetterTopicDoesNotLoop(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		l := dialLine(t, b.addr)
		l.addDeadTopic(1)
		require.Zero(t, l.produce(deadTopic, batchtest.Of(1, nil)).ErrorCode)
		q := newQueue(t, b.embedded, b.Broker, deadTopic, withCopies...)
		q.worker(b.addr).rejectAll(1)
		q.awaitStored("1")
		require.Len(t, l.deadLetters(0), 1)
	})
}

// serveOver starts the broker of the first node.
func serveOver(t *testing.T, plane ControlPlane, bucket objectstore.Store) (_ *Broker, addr string) {
	config := brokerConfig(t)
	config.NodeID = "n0"
	b, err := New(plane, bucket, config)
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	l := simtime.Listen(t)
	go b.Serve(l)
	until(t, "the broker is in service", b.brokers.InService)
	return b, l.Addr().String()
}

// failingStore fails its uploads or its downloads.
type failingStore struct {
	objectstore.Store
	failsPuts, failsGets atomic.Bool
}

var errOutage = errors.New("the bucket is unavailable")

func (s *failingStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if s.failsPuts.Load() {
		return errOutage
	}
	return s.Store.Put(ctx, key, body, size)
}

func (s *failingStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if s.failsGets.Load() {
		return nil, errOutage
	}
	return s.Store.Get(ctx, key)
}

func TestDeadLettersOutlastAnOutageOfTheBucket(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 1, func(c *raftnode.Config) { c.Settings.InlineBytes = 0 })
		nodes.addTopic(t, "t0", 1)
		bucket := &failingStore{Store: nodes.bucket}
		b, addr := serveOver(t, nodes.leader().Embedded, bucket)
		q := newQueue(t, nodes.leader().Embedded, b, "t0", withCopies...)
		w := q.worker(addr)
		w.fill(1)
		w.rejectAll(1)
		require.NoError(t, b.Close()) // so that the record is in no cache

		bucket.failsGets.Store(true)
		_, addr = serveOver(t, nodes.leader().Embedded, bucket)
		w = q.worker(addr)
		w.addDeadTopic(1)
		require.Empty(t, w.poll())
		time.Sleep(time.Minute)
		require.Equal(t, "0, 0-0 x1", q.stored(), "the record cannot be read")
		bucket.failsPuts.Store(true)
		bucket.failsGets.Store(false)
		time.Sleep(time.Minute)
		require.Equal(t, "0, 0-0 x1", q.stored(), "the letter cannot be uploaded")
		bucket.failsPuts.Store(false)
		time.Sleep(time.Minute)
		require.Equal(t, "1", q.stored())
		require.Equal(t, []string{`0 - "v"`}, dialLine(t, addr).contents())
	})
}

func TestNextHolderResumesDeadLetters(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 1)
		nodes.addTopic(t, "t0", 1)
		first := nodes.startBroker(t, "a")
		q := newQueue(t, nodes.leader().Embedded, first.Broker, "t0", append([]string{groupconfig.ShareDeliveryLimit.Name, "2"},
			withCopies...)...)
		before := q.worker(first.addr)
		before.fill(3)
		require.Equal(t, "0-2 x1", before.fetch(3))
		require.NoError(t, before.ack(0, 1, ackRelease))
		require.Equal(t, "0-0 x2", before.fetch(3))
		require.Equal(t, "1-1 x2", before.fetch(3))
		require.NoError(t, before.ack(0, 1, ackReject, ackRelease))
		first.cutOff()

		second := nodes.startBroker(t, "b")
		after := q.worker(second.addr)
		after.addDeadTopic(1)
		until(t, "the other broker delivers only the third record", func() bool { return after.poll() == "2-2 x1" })
		q.awaitStored("2")
		require.Equal(t, []string{
			"topic=t0 partition=0 offset=0 group=q delivery.count=2 message=Offset rejected by client.",
			"topic=t0 partition=0 offset=1 group=q delivery.count=2 message=Offset delivery count exceeded the threshold.",
		}, headersOf(after.deadLetters(0)))
		require.Equal(t, []string{`0 - "v"`, `1 - "v"`}, after.contents())
	})
}

func TestLeavingBrokerWaitsOnlyForDeadLettersThatAdvance(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		q := startDeadQueue(t, withLetters, func(c *Config) { c.CommitInterval = 500 * time.Millisecond })
		q.addDeadTopic(1, "diskless.latency", "bucket")
		q.fill(2)
		require.Equal(t, "0-1 x1", q.fetch(2))
		require.NoError(t, q.ack(0, 1, ackReject, ackRelease))
		until(t, "the broker may leave", q.broker.PrepareWithdraw)
		require.Equal(t, "1, 1-1 x1", q.stored())

		q.broker.holder.Resume()
		require.NoError(t, q.setForGroup(groupconfig.DeadLetterTopic.Name, "dlq.missing"))
		require.Equal(t, "1-1 x2", q.fetch(2))
		require.NoError(t, q.ack(1, 1, ackReject))
		until(t, "the broker may leave", q.broker.PrepareWithdraw)
		require.Equal(t, "1, 1-1 x2", q.stored())
	})
}

// outdatedConfigs is a control plane whose own state has no group configs yet. Only stale reads have options.
type outdatedConfigs struct{ *api.Embedded }

func (p outdatedConfigs) ListGroupConfigs(
	ctx context.Context, r *ops.ListGroupConfigsRequest, options ...api.Option,
) (*ops.ListGroupConfigsResponse, error) {
	if len(options) > 0 {
		return &ops.ListGroupConfigsResponse{}, nil
	}
	return p.Embedded.ListGroupConfigs(ctx, r)
}

func TestOutdatedStateDropsNoDeadLetter(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		nodes := startNodes(t, 1)
		nodes.addTopic(t, "t0", 1)
		b, addr := serveOver(t, outdatedConfigs{nodes.leader().Embedded}, nodes.bucket)
		q := newQueue(t, nodes.leader().Embedded, b, "t0", withLetters...)
		w := q.worker(addr)
		w.fill(1)
		w.rejectAll(1)
		time.Sleep(5 * time.Second)
		w.addDeadTopic(1)
		q.awaitStored("1")
		require.Equal(t, []string{"0 - -"}, w.contents())
	})
}

func TestDeadLettersGoToTheSourceOfAMigration(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startWithoutCopy(t)
		m.there.addDeadTopic(1)
		original, err := m.source.topics.Current(t.Context(), deadTopic, store.TopicID{})
		require.NoError(t, err)
		cluster := m.there.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).ClusterID
		_, err = m.nodes.leader().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{
			TopicID: copyID, TopicName: deadTopic, NumPartitions: 1, SourceClusterID: *cluster, SourceTopicID: original.TopicID,
			Config: map[string]string{topicconfig.DeadLetterEnable.Name: "true"},
		}}})
		require.NoError(t, err)
		m.nodes.addTopic(t, "t0", 1)
		m.startBroker()
		q := newQueue(t, m.nodes.leader().Embedded, m.broker.Broker, "t0", withCopies...)
		w := q.worker(m.broker.addr)
		w.fill(1)
		w.rejectAll(1)
		q.awaitStored("1")
		require.Equal(t, []string{`0 - "v"`}, m.there.contents())
		m.awaitEnd(1)
	})
}

func TestDeadLettersNeedNoPermissionOnTheirTopic(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		g := startGuarded(t, objectstore.NewMemory(nil))
		admin := dialLine(t, g.addr)
		admin.addTopic("t0")
		admin.addDeadTopic(1)
		admin.fill(1)
		q := newQueue(t, g.embedded, g.Broker, "t0")
		require.NoError(t, admin.errorOf(&kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{
			allowing("ada", "alter-configs", "group", "q"), allowing("eve", "read", "topic", deadTopic),
			allowing("bob", "read", "group", "q"), allowing("bob", "read", "topic", "t0"),
		}}))
		users := []upsertion{passwordOf("ada"), passwordOf("bob"), passwordOf("eve")}
		require.NoError(t, admin.errorOf(&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: users}))
		w := q.worker(g.addr)
		w.line = dialAs(t, g.addr, "bob")
		require.Equal(t, kerr.GroupAuthorizationFailed, w.setForGroup(groupconfig.DeadLetterTopic.Name, deadTopic))
		require.NoError(t, dialAs(t, g.addr, "ada").setForGroup(groupconfig.DeadLetterTopic.Name, deadTopic))
		w.rejectAll(1)
		q.awaitStored("1")
		require.Equal(t, []string{"0 - -"}, dialAs(t, g.addr, "eve").contents())
	})
}

func TestDeadLetterConfigs(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t).addr)
		require.Equal(t, " DEFAULT_CONFIG", l.configs(kmsg.ConfigResourceTypeGroupConfig, "q")[groupconfig.DeadLetterTopic.Name])
		for _, name := range []string{"jobs", "__dlq.jobs", "dlq.no/name", "dlq." + strings.Repeat("n", 250)} {
			require.Equal(t, kerr.InvalidConfig, l.setForGroup(groupconfig.DeadLetterTopic.Name, name), name)
		}
		require.Equal(t, kerr.InvalidConfig, l.setForGroup(groupconfig.DeadLetterCopy.Name, "yes"))
		require.Equal(t, kerr.InvalidConfig, l.setForGroup(topicconfig.DeadLetterEnable.Name, "true"))
		require.NoError(t, l.setForGroup(groupconfig.DeadLetterTopic.Name, ""))
		require.NoError(t, l.setForGroup(groupconfig.DeadLetterTopic.Name, " dlq.absent "))
		require.NoError(t, l.setForGroup(groupconfig.DeadLetterCopy.Name, "TRUE"))
		configs := l.configs(kmsg.ConfigResourceTypeGroupConfig, "q")
		require.Equal(t, "dlq.absent GROUP_CONFIG", configs[groupconfig.DeadLetterTopic.Name])
		require.Equal(t, "true GROUP_CONFIG", configs[groupconfig.DeadLetterCopy.Name])

		anyName := dialLine(t, startCounted(t, func(_ *raftnode.Config, c *Config) { c.DeadLetterPrefix = "" }).addr)
		require.Equal(t, kerr.InvalidConfig, anyName.setForGroup(groupconfig.DeadLetterTopic.Name, "_schemas"))
		require.NoError(t, anyName.setForGroup(groupconfig.DeadLetterTopic.Name, "007"))
		require.Equal(t, "007 GROUP_CONFIG", anyName.configs(kmsg.ConfigResourceTypeGroupConfig, "q")[groupconfig.DeadLetterTopic.Name])
	})
}
