package broker

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestMembersAcquireTheLowestAvailableOffsets(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		first, second := q.worker(b.addr), q.worker(b.addr)
		first.fill(5, 5, 5)
		require.Equal(t, "0-4 x1", first.fetch(3), "batch_optimized completes the batch")
		require.Equal(t, "5-6 x1", second.fetchExactly(2))
		response := first.ask(first.fetchRequest(4, patience))
		require.Equal(t, "7-14 x1", acquiredIn(response))
		batch, rest, _ := recordbatch.Cut(response.(*kmsg.ShareFetchResponse).Topics[0].Partitions[0].Records)
		require.Equal(t, int64(5), batch.BaseOffset(), "batches are sent whole")
		require.True(t, batch.Intact())
		require.Len(t, rest, len(batch))
		require.Empty(t, second.poll())

		require.NoError(t, first.ack(0, 4, ackAccept, ackRelease, ackReject, ackGap, ackRelease))
		require.Equal(t, "1, 1-1 x1, 2-3 finished, 4-4 x1", q.stored())
		require.Equal(t, "1-1 x2, 4-4 x2", second.fetch(10))
	})
}

// slowLookups is a control plane whose records reach readers a while after their producer was answered.
type slowLookups struct{ *api.Embedded }

func (p slowLookups) FindBatches(ctx context.Context, r *ops.FindBatchesRequest, opts ...api.Option) (*ops.FindBatchesResponse, error) {
	time.Sleep(50 * time.Millisecond)
	return p.Embedded.FindBatches(ctx, r, opts...)
}

func TestShareFetchHasTheRecordsThatWereAcknowledgedBeforeIt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startCounted(t)
		node.addTopics(t, 1, 1)
		b, addr := startAlone(t, node, slowLookups{node.embedded}, node.bucket)
		w := newQueue(t, node.embedded, b, "t0").worker(addr)
		require.Empty(t, w.poll())
		bufferAndAddOne := func(records int) {
			w.fill(records)
			time.Sleep(time.Second)
			w.fill(1)
		}
		bufferAndAddOne(2)
		require.Equal(t, "0-2 x1", w.fetch(10))

		bufferAndAddOne(5)
		began := time.Now()
		require.Equal(t, "3-7 x1", w.fetch(5))
		require.Less(t, time.Since(began), 50*time.Millisecond, "a fetch that the buffer fills does not wait")
	})
}

func TestWaitingMembersGetOneBatchEach(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		all := []*queueWorker{q.worker(b.addr), q.worker(b.addr), q.worker(b.addr)}
		var requests []kmsg.Request
		for _, w := range all {
			require.Empty(t, w.poll())
			requests = append(requests, w.fetchRequest(1, patience))
			w.send(requests[len(requests)-1])
		}
		dialLine(t, b.addr).fill(2, 2, 2)
		var got []string
		for i, w := range all {
			got = append(got, acquiredIn(w.receive(requests[i])))
		}
		require.ElementsMatch(t, []string{"0-1 x1", "2-3 x1", "4-5 x1"}, got)
	})
}

func TestShareFetchRespectsByteLimits(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		w := q.worker(b.addr)
		w.fill(1, 1, 1)
		r := w.fetchRequest(10, patience)
		r.MaxBytes = 1
		require.Equal(t, "0-0 x1", acquiredIn(w.ask(r)), "the first batch is sent whatever its size")
		r = w.fetchRequest(100, patience)
		r.MinBytes = 500
		w.send(r)
		dialLine(t, b.addr).fill(50)
		require.Equal(t, "1-52 x1", acquiredIn(w.receive(r)))
	})
}

func TestWindowBoundsTheRecordsInFlight(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1, groupconfig.ShareMaxLocks.Name, "10")
		w := q.worker(b.addr)
		w.fill(6, 6, 6, 25_000)
		require.Equal(t, "0-11 x1", w.fetch(100))
		require.NoError(t, w.ack(1, 11, ackAccept))
		require.Empty(t, w.poll(), "the first record holds the window")
		require.NoError(t, w.ack(0, 0, ackRelease))
		require.Equal(t, "0-0 x2", w.fetch(100), "a full window still delivers again")
		require.NoError(t, w.ack(0, 0, ackAccept))
		require.Equal(t, "12-21 x1", w.fetchExactly(100))
		require.NoError(t, w.ack(12, 21, ackAccept))
		require.Equal(t, "22-10021 x1", w.fetch(100))
	})
}

func TestFailingRecordsGoOutInSmallerPortionsUntilTheLimit(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		w := q.worker(b.addr)
		w.fill(4)
		for _, want := range [][3]int64{
			{0, 3, 1}, {0, 3, 2}, {0, 3, 3}, {0, 1, 4}, {0, 0, 5}, {1, 1, 5}, {2, 3, 4}, {2, 2, 5}, {3, 3, 5},
		} {
			require.Equal(t, fmt.Sprintf("%d-%d x%d", want[0], want[1], want[2]), w.fetch(100))
			require.NoError(t, w.ack(want[0], want[1], ackRelease))
		}
		require.Equal(t, "4", q.stored())
		require.Empty(t, w.poll())
	})
}

// A member that crashes releases all records of its response, whatever their partitions.
func TestFailingRecordsShareNoResponseWithOtherPartitions(t *testing.T) {
	const partitions = 3
	for limit, want := range map[string][]int{"2": {1}, "5": {partitions, partitions, 1, 1}} {
		t.Run(limit, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				registry := prometheus.NewRegistry()
				b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.Registerer = registry })
				b.addTopics(t, 1, partitions)
				w := newQueue(t, b.embedded, b.Broker, "t0", groupconfig.ShareDeliveryLimit.Name, limit).worker(b.addr)
				w.partitions = []int32{0, 1, 2}
				w.fillOnce(w.partitions...)
				lockAll := func() (most int) {
					for locked := 0; locked < partitions; {
						got := len(acquiredPartitions(w.ask(w.fetchRequest(100, patience/2))))
						require.Positive(t, got)
						locked += got
						most = max(most, got)
					}
					return most
				}
				buffered := func() int { return metric(t, registry, "cpnode_kafka_share_buffer_bytes") }
				lockAll()
				for attempt, perResponse := range want {
					for _, p := range w.partitions {
						before := buffered()
						require.NoError(t, w.ackEach([]int32{p}, ackOf(0, 0, ackRelease)))
						until(t, "the record is ready again", func() bool { return buffered() > before })
					}
					require.Equal(t, perResponse, lockAll(), "attempt %d", attempt+2)
				}
			})
		})
	}
}

func TestLastAttemptDoesNotWaitBehindABusyPartition(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 2, groupconfig.ShareDeliveryLimit.Name, "2")
		w := q.worker(b.addr)
		w.fillOnce(1, 1, 1)
		w.partitions = []int32{1}
		require.Equal(t, "0-0 x1", w.fetch(1))
		failing := q.worker(b.addr)
		failing.fill(2) // the second record keeps the batch in the buffer
		require.Equal(t, "0-0 x1", failing.fetchExactly(1))
		require.NoError(t, failing.ack(0, 0, ackRelease))
		require.NoError(t, w.ackEach(nil)) // with an even epoch, the session's first partition is served first
		w.partitions = []int32{1, 0}
		require.Equal(t, "0-0 x2", w.fetch(100))
	})
}

func TestPartitionStartsWhereTheGroupSays(t *testing.T) {
	for reset, want := range map[string]string{"earliest": "0", "latest": "3", "by_duration:PT1H": "2", "by_duration:PT1S": "3"} {
		t.Run(reset, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				b, q := startQueue(t, 1, groupconfig.ShareAutoOffsetReset.Name, reset)
				w := q.worker(b.addr)
				for _, age := range []time.Duration{3 * time.Hour, 2 * time.Hour, time.Minute} {
					require.Zero(t, w.produce("t0", batchAt([]int64{time.Now().Add(-age).UnixMilli()}, nil)).ErrorCode)
				}
				w.poll()
				q.awaitStored(want)
			})
		})
	}
}

func TestShareStartFollowsTheLogStart(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, q := startQueue(t, 1)
		w := q.worker(b.addr)
		w.fill(5, 5, 5)
		require.Equal(t, "0-4 x1", w.fetch(1))
		request := &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: q.topic, Offset: 12}}}
		_, err := b.embedded.DeleteRecords(t.Context(), request)
		require.NoError(t, err)
		q.awaitStored("12")
		require.NoError(t, w.ack(0, 4, ackRelease))
		require.Equal(t, "12-14 x1", w.fetch(100), "the buffer had the deleted records")
	})
}

func TestShareGroupsAndTransactions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, secondProtocol)
		q := newQueue(t, b.embedded, b.Broker, "t0", groupconfig.ShareIsolationLevel.Name, "read_committed")
		w := q.worker(b.addr)
		p.write(0)
		p.write(0)
		w.fill(1)
		require.Empty(t, w.poll(), "the transaction is open")
		p.finish(false)
		require.Equal(t, "2-3 x1", w.fetch(100), "the marker is acknowledged as a gap")
		require.NoError(t, w.ack(2, 3, ackAccept, ackGap))
		require.Equal(t, "4", q.stored())

		p.write(0)
		require.Empty(t, w.poll())
		q.configure(groupconfig.ShareIsolationLevel.Name, "read_uncommitted")
		require.Equal(t, "4-4 x1", w.fetch(100))
	})
}

func TestChangedIsolationLevelAppliesToTheNextRecord(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, p := startTransactor(t, secondProtocol)
		w := newQueue(t, b.embedded, b.Broker, "t0").worker(b.addr)
		p.write(0)
		require.Equal(t, "0-0 x1", w.fetch(100))
		require.NoError(t, w.errorOf(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "q",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: groupconfig.ShareIsolationLevel.Name,
				Value: new("read_committed")}},
		}}}))
		p.write(0)
		p.finish(false)
		require.Equal(t, "2-2 x1", w.fetch(100), "only the marker")
	})
}

func TestCompactedOffsetsTakeNoRoomInTheWindow(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startCompacting(t)
		producer := c.client(kgo.ProducerBatchMaxBytes(1 << 20))
		c.write(producer, 1000, "kept")
		many := make([]string, 3000)
		for i := range many {
			many[i] = "replaced"
		}
		c.write(producer, 2000, many...)
		c.write(producer, 9000, "replaced")
		c.compact(3000)
		q := newQueue(t, c.embedded, c.Broker, "t")
		first, second := q.worker(c.addr), q.worker(c.addr)
		require.Equal(t, "0-0 x1", first.fetchExactly(1))
		require.Equal(t, "3001-3001 x1", second.fetch(1))
		q.awaitStored("0, 1-3000 finished")

		c.write(producer, 9001, "later")
		c.holder.Leave() // a new claim loads the row
		self := c.brokers.List(t.Context())[0]
		c.holder.Serve(self.ID, self.Epoch)
		require.Equal(t, "0-0 x1", first.fetchExactly(1))
		require.Equal(t, "3001-3001 x1", first.fetchExactly(1))
		require.Equal(t, "3002-3002 x1", second.fetch(1))
	})
}

func TestUnreadableRecordsAreNeitherCountedNorSkipped(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.CacheBytes = 0 })
		b.addTopics(t, 1, 1)
		q := newQueue(t, b.embedded, b.Broker, "t0")
		w := q.worker(b.addr)
		b.bucket.damaged.Store(true)
		w.fill(3)
		require.Equal(t, kerr.KafkaStorageError.Message, w.fetch(10))
		b.bucket.damaged.Store(false)
		var got string
		until(t, "the store is read again", func() bool {
			got = w.fetch(10)
			return got != kerr.KafkaStorageError.Message && got != ""
		})
		require.Equal(t, "0-2 x1", got)
	})
}

func TestBacklogIsReadOnceForAllMembers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const objects = 40
		nodes := startNodes(t, 1, func(c *raftnode.Config) { c.Settings.InlineBytes = 0 })
		nodes.addTopic(t, "t0", 1)
		bucket := &countedStore{Store: nodes.bucket}
		nodes.bucket = bucket
		writer := nodes.startBroker(t, "writer")
		for range objects {
			require.Zero(t, dialLine(t, writer.addr).produce("t0", batchtest.Of(10, nil)).ErrorCode)
		}
		require.NoError(t, writer.Close())
		holder := nodes.startBroker(t, "holder")
		q := newQueue(t, nodes.nodes[0].Embedded, holder.Broker, "t0")
		var all []*queueWorker
		for range 20 {
			all = append(all, q.worker(holder.addr))
		}
		for offset := range int64(objects * 10 / 2) {
			w := all[offset%20]
			require.Equal(t, fmt.Sprintf("%d-%d x1", 2*offset, 2*offset+1), w.fetchExactly(2))
			require.NoError(t, w.ack(2*offset, 2*offset+1, ackAccept))
		}
		require.Equal(t, int64(objects), bucket.gets.Load())
	})
}

func TestShortMemoryStillDeliversEveryPartition(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const partitions, batchBytes = 40, 900_000
		registry := prometheus.NewRegistry()
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MemoryBytes, c.Registerer = 100<<20, registry })
		b.addTopics(t, 1, partitions)
		producer := kafkaClient(t, kgo.SeedBrokers(b.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
		w := newQueue(t, b.embedded, b.Broker, "t0").worker(b.addr)
		w.partitions = nil
		for p := range int32(partitions) {
			record := &kgo.Record{Topic: "t0", Partition: p, Value: make([]byte, batchBytes)}
			require.NoError(t, producer.ProduceSync(t.Context(), record).FirstErr())
			w.partitions = append(w.partitions, p)
		}
		for range partitions {
			require.Equal(t, "0-0 x1", w.fetch(1))
			require.Less(t, metric(t, registry, "cpnode_kafka_share_buffer_bytes"), 25<<20+2*batchBytes)
		}
		require.Empty(t, w.poll())
	})
}

func TestShareConsumersGetEachRecordOnce(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const members, records = 4, 2000
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		q := newQueue(t, b.embedded, b.Broker, "t0")
		producer := kafkaClient(t, kgo.SeedBrokers(b.addr), kgo.DefaultProduceTopic("t0"), kgo.ProducerBatchMaxBytes(1000))
		for i := range records {
			producer.Produce(t.Context(), kgo.KeyStringRecord(fmt.Sprint(i), fmt.Sprint(i)), nil)
		}
		values := make(chan string, 2*records)
		for range members {
			c := kafkaClient(t, kgo.SeedBrokers(b.addr), kgo.ConsumeTopics("t0"), kgo.ShareGroup("q"), kgo.ShareMaxRecords(50))
			go func() {
				for t.Context().Err() == nil {
					c.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { values <- string(r.Value) })
				}
			}()
		}
		until(t, "no record is unfinished", func() bool {
			rows, err := q.plane.ListSharePartitions(t.Context(), &ops.ListSharePartitionsRequest{GroupID: "q", Limit: 2})
			return err == nil && rows.Partitions[0].StartOffset+rows.Partitions[1].StartOffset == records
		})
		require.Len(t, values, records)
	})
}
