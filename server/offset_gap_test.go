package server_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// restorableNode is a node with the topic orders, which has two partitions. Partition 1 stays empty.
type restorableNode struct {
	*tableNode
	config server.Config
}

func startRestorableNode(t *testbed.Bed, topicConfigs ...string) *restorableNode {
	c := t.NodeConfig()
	c.Kafka.TableMaxLag = 200 * time.Millisecond
	c.Kafka.InitialRebalanceDelay = 0
	dir := t.TempDir()
	c.Tables.StoreURL = "file://" + dir
	n := &restorableNode{&tableNode{t, t.StartReadyNode(c), tables.Store{Objects: t.OpenDirectory(dir), URL: c.Tables.StoreURL}}, c}
	config := map[string]*string{}
	for _, pair := range topicConfigs {
		key, value, _ := strings.Cut(pair, "=")
		config[key] = &value
	}
	_, err := n.admin().CreateTopic(t.Context(), 2, -1, config, "orders")
	require.NoError(t, err)
	n.point() // the first base
	return n
}

func (n *restorableNode) client(options ...kgo.Opt) *kgo.Client {
	return kafkaClient(n.Bed, n.Server, append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
}

func (n *restorableNode) admin() *kadm.Client { return kadm.NewClient(n.client()) }

func (n *restorableNode) run(worker string) map[string]int64 {
	totals, err := runWorker(n.Bed, n.Server, worker)
	require.NoError(n, err)
	return totals
}

// point archives the state, and returns the options that restore this state.
func (n *restorableNode) point() archive.RestoreOptions {
	committed, err := n.Node().Committed(n.Context())
	require.NoError(n, err)
	n.run("archiver")
	return archive.RestoreOptions{ClusterID: n.Node().Status().ClusterID, ToIndex: committed.AppliedIndex}
}

// restore replaces the node by a node that is restored from the bucket.
func (n *restorableNode) restore(to archive.RestoreOptions) {
	require.NoError(n, n.Close())
	n.config.Node.DataDir = n.TempDir()
	n.config.Node.RaftAddr = n.FreeAddr()
	to.Objects = n.OpenDirectory(n.config.ObjectStore.Directory)
	_, _, err := archive.Restore(n.Context(), to, n.config.Node.DataDir, raftnode.Peer{ID: "a", Addr: n.config.Node.RaftAddr})
	require.NoError(n, err)
	n.Server = n.StartReadyNode(n.config)
}

// write produces records of the form KEY=VALUE to partition 0, and returns the offset after the last record.
func (n *restorableNode) write(pairs ...string) int64 {
	client := n.client()
	defer client.Close()
	return n.writeWith(client, pairs...)
}

func (n *restorableNode) writeWith(client *kgo.Client, pairs ...string) (end int64) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		record := kgo.KeyStringRecord(key, value)
		n.produce(client, record)
		end = record.Offset + 1
	}
	return end
}

func (n *restorableNode) describe() *ops.DescribeTopicResponse {
	topic, err := n.Plane().DescribeTopic(n.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(n, err)
	return topic
}

// appendMany commits an object that claims very many records, and returns the new end offset of partition 0.
func (n *restorableNode) appendMany(records int64) int64 {
	key := fmt.Sprint("many-", n.describe().Logs[0].HighWatermark)
	require.NoError(n, n.OpenDirectory(n.config.ObjectStore.Directory).Put(n.Context(), key, strings.NewReader("record"), 6))
	batch := ops.PlainBatch(n.describe().TopicID, 0, records).At(0, 6)
	_, err := n.Plane().CommitFile(n.Context(), &ops.CommitFileRequest{ObjectKey: key, FileSize: 6, Batches: []ops.CommitBatch{batch}})
	require.NoError(n, err)
	return n.describe().Logs[0].HighWatermark
}

// poll returns the values of the next count records.
func (n *restorableNode) poll(client *kgo.Client, count int) (values []string) {
	ctx, cancel := context.WithTimeout(n.Context(), time.Minute)
	defer cancel()
	for len(values) < count {
		fetches := client.PollRecords(ctx, count-len(values))
		require.NoError(n, fetches.Err(), "after %v", values)
		for r := range fetches.RecordsAll() {
			values = append(values, string(r.Value))
			r.Ack(kgo.AckAccept)
		}
	}
	return values
}

// readFrom reads like a job that stores its own offset, without a leader epoch.
func (n *restorableNode) readFrom(offset int64, count int) []string {
	from := map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(offset)}}
	client := n.client(kgo.ConsumePartitions(from), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	return n.poll(client, count)
}

// lag returns the records that a group has not read, and whether the group has a time lag.
func (n *restorableNode) lag(group string) (records int64, isLate bool) {
	lag, err := n.Plane().GetGroupLag(n.Context(), &api.GetGroupLagRequest{GroupID: group, Limit: 2})
	require.NoError(n, err)
	require.NotEmpty(n, lag.Partitions)
	for _, p := range lag.Partitions {
		records += p.LagRecords
		isLate = isLate || p.LagMs > 0
	}
	return records, isLate
}

func TestGapIsAboveTheOffsetsOfEveryEarlierCluster(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		n.write("a=kept")
		to := n.point()
		for restore := range 3 { // each restore goes back to the same state
			end := n.appendMany(50_000_000)
			n.point()
			n.restore(to)
			require.GreaterOrEqual(t, n.describe().Logs[0].HighWatermark, end+store.MinOffsetGap, "restore %d", restore)
			n.write("b=new")
			require.Equal(t, []string{"new"}, n.readFrom(end, 1))
			require.Equal(t, []string{"kept", "new"}, n.readFrom(0, 2))
		}
	})
}

func TestGapIsAboveTheOffsetsOfAPurgedTopic(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		to := n.point()
		end := n.appendMany(50_000_000)
		id := n.describe().TopicID
		_, err := n.Plane().TrashTopics(t.Context(), &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}, Now: true})
		require.NoError(t, err)
		t.Eventually("the purge", func() bool {
			n.run("topic-purger")
			topic, err := n.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicID: id})
			return err == nil && topic.Error == ops.UnknownTopicOrPartition
		})
		n.point()
		n.restore(to)
		require.Greater(t, n.describe().Logs[0].HighWatermark, end)
	})
}

func TestPartitionThatWasAddedLaterHasAGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t, "table.enable=true", "table.format=text")
		n.write("a=kept")
		n.rows()
		to := n.point()
		_, err := n.admin().UpdatePartitions(t.Context(), 4, "orders")
		require.NoError(t, err)
		lost := &kgo.Record{Partition: 2, Value: []byte("lost")}
		n.produce(n.client(), lost)
		n.point()
		n.restore(to)

		logs := n.describe().Logs
		require.Len(t, logs, 4)
		require.Greater(t, logs[2].HighWatermark, lost.Offset+store.MinOffsetGap)
		require.GreaterOrEqual(t, logs[3].HighWatermark, int64(store.MinOffsetGap))
		n.produce(n.client(), &kgo.Record{Partition: 2, Value: []byte("new")})
		checkpoint := map[string]map[int32]kgo.Offset{"orders": {2: kgo.NewOffset().At(lost.Offset + 1)}}
		job := n.client(kgo.ConsumePartitions(checkpoint), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
		require.Equal(t, []string{"new"}, n.poll(job, 1))
		require.ElementsMatch(t, []any{"kept", "new"}, column(n.rows(), "value"))
	})
}

func TestReadOnlyRestoreHasNoGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		end := n.write("a=kept")
		to := n.point()
		to.ReadOnly = true
		n.restore(to)
		require.Equal(t, end, n.describe().Logs[0].HighWatermark)
	})
}

func TestGapOutlastsRetentionAndHasNoTimestamp(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t, "retention.ms=3600000")
		to := n.point()
		checkpoint := n.write("a=lost", "b=lost")
		n.config.Node.ClockSettle = 0 // retention would otherwise wait for minutes
		n.restore(to)
		time.Sleep(time.Minute)
		n.run("retention-enforcer")
		require.Zero(t, n.describe().Logs[0].LogStartOffset)
		byTime := func() (first, newest int64) {
			after, err := n.admin().ListOffsetsAfterMilli(t.Context(), 1, "orders")
			require.NoError(t, err)
			largest, err := n.admin().ListMaxTimestampOffsets(t.Context(), "orders")
			require.NoError(t, err)
			return after["orders"][0].Offset, largest["orders"][0].Offset
		}
		gapEnd := n.describe().Logs[0].HighWatermark
		first, newest := byTime()
		require.Equal(t, []int64{gapEnd, -1}, []int64{first, newest}, "kadm returns the end offset if no record is found")

		n.produce(n.client(), &kgo.Record{Value: []byte("new"), Timestamp: time.Now().Add(-time.Minute)})
		for range 2 { // the second time, the gap and the record share a row
			first, newest = byTime()
			require.Equal(t, []int64{gapEnd, gapEnd}, []int64{first, newest})
			require.Equal(t, []string{"new"}, n.readFrom(checkpoint, 1))
			n.run("gatherer")
		}
		overview, err := n.Plane().GetOverview(t.Context(), &api.GetOverviewRequest{Limit: 1})
		require.NoError(t, err)
		require.EqualValues(t, 1, overview.Topics[0].Records)
	})
}

func TestListOffsetsOperationFindsNoGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		n.write("a=kept")
		time.Sleep(time.Second)
		afterRecord := time.Now().UnixMilli()
		n.restore(n.point())
		find := func(partition int32, timestamp int64) int64 {
			response, err := n.Plane().ListOffsets(t.Context(), &ops.ListOffsetsRequest{
				Requests: []ops.ListOffset{{TopicID: n.describe().TopicID, Partition: partition, Timestamp: timestamp}},
			})
			require.NoError(t, err)
			return response.Responses[0].Offset
		}
		const largest = -3
		require.Equal(t, []int64{0, -1, -1, -1}, []int64{find(0, largest), find(0, afterRecord), find(1, largest), find(1, 0)})
		end := n.write("b=new")
		require.Equal(t, []int64{end - 1, end - 1}, []int64{find(0, largest), find(0, afterRecord)})
	})
}

// Without an object store, no node flushes the inline row of a gap.
func TestGapDoesNotStopAReaderOfObjects(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		n.restore(n.point())
		end := n.appendMany(1)
		found, err := n.Plane().FindBatches(t.Context(), &ops.FindBatchesRequest{
			Requests: []ops.FindBatches{{TopicID: n.describe().TopicID, MaxPartitionFetchBytes: 1 << 20}}, FetchMaxBytes: 1 << 20,
		})
		require.NoError(t, err)
		batches := found.Responses[0].Batches
		require.NotEmpty(t, batches)
		require.Equal(t, end-1, batches[len(batches)-1].LastOffset)
	})
}

func TestGroupsContinueAcrossTheGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		n.write("a=first", "b=second")
		member := func(group string) *kgo.Client {
			return n.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		}
		for group, records := range map[string]int{"behind": 1, "at-end": 2} {
			client := member(group)
			n.poll(client, records)
			require.NoError(t, client.CommitUncommittedOffsets(t.Context()))
			client.Close()
		}
		var beyondEnd kadm.Offsets
		beyondEnd.AddOffset("orders", 0, 31, 0)
		require.NoError(t, n.admin().CommitAllOffsets(t.Context(), "beyond-end", beyondEnd))
		to := n.point()
		n.write("c=lost")
		n.restore(to)
		unmoved, err := n.admin().FetchOffsets(t.Context(), "beyond-end")
		require.NoError(t, err)
		require.EqualValues(t, 31, unmoved["orders"][0].At)
		n.restore(n.point()) // the gap grows
		time.Sleep(time.Second)

		records, isLate := n.lag("at-end")
		require.Equal(t, []any{int64(0), false}, []any{records, isLate})
		records, isLate = n.lag("behind")
		require.Equal(t, []any{int64(1), true}, []any{records, isLate})
		committed, err := n.admin().FetchOffsets(t.Context(), "at-end")
		require.NoError(t, err)
		require.Equal(t, n.describe().Logs[0].HighWatermark, committed["orders"][0].At, "Kafka's tools show no lag either")

		n.write("d=new")
		require.Equal(t, []string{"new"}, n.poll(member("at-end"), 1))
		require.Equal(t, []string{"second", "new"}, n.poll(member("behind"), 2))
	})
}

func TestPreviewOfAResetCountsNoGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		n.write("a=first", "b=second")
		n.restore(n.point())
		end := n.write("c=third", "d=fourth")
		ui := page{Bed: t, server: n.Server}
		ui.do("reset-group", fields{"group_id": "billing", "topic": "orders", "to": "1"}, "The offsets")
		preview := ui.preview("reset-group", fields{"group_id": "billing", "shift_by": "2"})
		require.Equal(t, []string{"orders", "0", "1", fmt.Sprint(end - 1), "+2", "1"}, preview.Table[1])
	})
}

func TestShareGroupsContinueAcrossTheGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		member := func(group string) *kgo.Client { return n.client(kgo.ShareGroup(group), kgo.ConsumeTopics("orders")) }
		hasLag := func(group string, want int64) {
			t.Eventually(fmt.Sprint("a lag of ", want, " in ", group), func() bool {
				rows, err := n.Plane().ListSharePartitions(t.Context(), &ops.ListSharePartitionsRequest{GroupID: group, Limit: 2})
				return err == nil && len(rows.Partitions) == 2 && rows.Partitions[0].Lag == want && rows.Partitions[1].Lag == 0
			})
		}
		behind, atEnd := member("behind"), member("at-end")
		hasLag("behind", 0)
		hasLag("at-end", 0)
		behind.Close()
		n.write("a=first")
		n.poll(atEnd, 1)
		require.NoError(t, atEnd.FlushAcks(t.Context()))
		atEnd.Close()
		to := n.point()
		n.write("b=lost")
		n.restore(to)
		hasLag("at-end", 0)
		hasLag("behind", 1)

		n.write("c=new")
		for group, want := range map[string][]string{"at-end": {"new"}, "behind": {"first", "new"}} {
			client := member(group)
			require.Equal(t, want, n.poll(client, len(want)))
			require.NoError(t, client.FlushAcks(t.Context()))
			hasLag(group, 0)
		}
	})
}

func TestTransactionsContinueAcrossTheGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t)
		producer := n.client(kgo.TransactionalID("shop"))
		commit := func(pair string) {
			require.NoError(t, producer.BeginTransaction())
			n.writeWith(producer, pair)
			require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
		}
		commit("a=committed")
		require.NoError(t, producer.BeginTransaction())
		n.writeWith(producer, "b=open")
		to := n.point()
		checkpoint := n.writeWith(producer, "c=lost")
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
		n.restore(to)

		stable, err := n.admin().ListCommittedOffsets(t.Context(), "orders")
		require.NoError(t, err)
		require.Equal(t, n.describe().Logs[0].HighWatermark, stable["orders"][0].Offset)
		producer = n.client(kgo.TransactionalID("shop"))
		commit("d=new")
		require.Equal(t, []string{"committed", "new"}, n.readFrom(0, 2))
		require.Equal(t, []string{"new"}, n.readFrom(checkpoint, 1))
	})
}

func TestCompactionContinuesAcrossTheGap(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0")
		n.write("a=replaced", "b=kept")
		to := n.point()
		checkpoint := n.write("b=lost")
		n.restore(to)
		n.write("a=new")
		t.Eventually("a compaction pass", func() bool {
			time.Sleep(time.Second)
			n.run("gatherer")
			n.run("compactor")
			return n.describe().Logs[0].DirtyBytes == 0
		})
		require.Equal(t, []string{"kept", "new"}, n.readFrom(0, 2))
		require.Equal(t, []string{"new"}, n.readFrom(checkpoint, 1))
	})
}

func TestTablesContinueAcrossTheGap(t *testing.T) {
	for mode, want := range map[string][]any{"append": {"replaced", "kept", "new"}, "upsert": {"kept", "new"}} {
		for _, isBehind := range []bool{false, true} {
			t.Run(fmt.Sprint(mode, ", behind ", isBehind), func(t *testing.T) {
				testbed.Run(t, func(t *testbed.Bed) {
					n := startRestorableNode(t, "table.enable=true", "table.format=text", "table.mode="+mode)
					n.write("a=replaced")
					n.rows()
					n.configure("table.enable", fmt.Sprint(!isBehind))
					n.write("b=kept")
					pending := int64(1)
					if !isBehind {
						n.rows()
						pending = 0
					}
					to := n.point()
					n.write("b=lost")
					n.restore(to)
					backlog := tables.BacklogOf(n.await(func(*ops.DescribeTableResponse) bool { return true }))
					require.Equal(t, pending, backlog.Records)
					require.Equal(t, isBehind, !backlog.Since.IsZero())

					n.configure("table.enable", "true")
					n.write("a=new")
					require.ElementsMatch(t, want, column(n.rows(), "value"))
					require.Zero(t, n.await(func(*ops.DescribeTableResponse) bool { return true }).Missed.Rows)
				})
			})
		}
	}
}

func TestADeletedGapIsNoMissedRow(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startRestorableNode(t, "table.enable=true", "table.format=text")
		n.rows()
		n.configure("table.enable", "false")
		n.write("a=missed")
		n.restore(n.point())
		var below kadm.Offsets
		below.AddOffset("orders", 0, n.write("b=missed"), -1)
		_, err := n.admin().DeleteRecords(t.Context(), below)
		require.NoError(t, err)
		n.configure("table.enable", "true")
		n.write("c=new")
		require.Equal(t, []any{"new"}, column(n.rows(), "value"))
		require.EqualValues(t, 2, n.await(func(t *ops.DescribeTableResponse) bool { return t.Missed.Rows > 0 }).Missed.Rows)
	})
}
