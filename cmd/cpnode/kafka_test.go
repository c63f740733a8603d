package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
)

func kafkaClient(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// What a client was told is written is there after a restart, and its object is cleaned up
// once the topic is gone; files that others have committed are theirs to clean up.
func TestDevKeepsTheRecordsOfKafkaClients(t *testing.T) {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "data")
	flags := []string{"--kafka.listen.addr=" + addr, "--file.cleaner.retention.period.ms=0"}
	n := startDev(t, dir, flags...)
	require.NoError(t, kafkaClient(t, addr).ProduceSync(t.Context(), kgo.StringRecord("first")).FirstErr())
	require.NoError(t, n.Stop())

	n = startDev(t, dir, flags...)
	c := kafkaClient(t, addr, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	fetches := c.PollFetches(t.Context())
	require.NoError(t, fetches.Err())
	require.Equal(t, "first", string(fetches.Records()[0].Value))

	topic, err := n.client.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	_, err = n.client.CommitFile(t.Context(),
		&ops.CommitFileRequest{ObjectKey: "theirs", Batches: []ops.CommitBatch{ops.PlainBatch(topic.TopicID, 0, 1).At(0, 1)}})
	require.NoError(t, err)
	endpoints := "--endpoints=" + n.URL()
	mustRun(t, "worker", "run", "gatherer", endpoints)
	objects := filepath.Join(dir, "objects", "*", "gathered", "*", "*")
	gathered, err := filepath.Glob(objects)
	require.NoError(t, err)
	require.Len(t, gathered, 1)
	mustRun(t, "topic", "delete", "orders", "--now", "--yes", endpoints)
	require.Contains(t, mustRun(t, "purge", "run", endpoints), "2 files marked")
	require.NoError(t, nodes.Eventually(t.Context(), "the broker's object to be deleted", func() (bool, error) {
		mustRun(t, "worker", "run", "file-cleaner", endpoints)
		left, err := filepath.Glob(objects)
		return len(left) == 0, err
	}))
	files, err := n.client.ListFiles(t.Context(), &ops.ListFilesRequest{Limit: 10})
	require.NoError(t, err)
	require.Len(t, files.Files, 1)
	require.Equal(t, "theirs", files.Files[0].ObjectKey)
}

// startBrokers starts three nodes that are Kafka brokers too, and returns where clients find them.
func startBrokers(t *testing.T) (c *localCluster, addrs []string) {
	dir := t.TempDir()
	c, err := newCluster(t, dir)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	objects := filepath.Join(dir, "objects")
	require.NoError(t, os.Mkdir(objects, 0o700))
	for _, n := range c.nodes {
		addr, err := loopback.FreeAddr()
		require.NoError(t, err)
		addrs = append(addrs, addr)
		n.Flags = append(n.Flags, "--kafka.listen.addr="+addr, "--object.store.type=directory", "--object.store.directory="+objects,
			"--produce.commit.interval.ms=5", "--broker.session.timeout.ms=1000", "--group.initial.rebalance.delay.ms=0")
	}
	require.NoError(t, c.Start(t.Context()))
	return c, addrs
}

// keepProducing writes records, one after the other, until the returned function is called.
func keepProducing(t *testing.T, addrs []string) (stop func()) {
	c, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.DefaultProduceTopic("monitored"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	_, err = kadm.NewClient(c).CreateTopic(t.Context(), 1, -1, nil, "monitored")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	over := make(chan struct{})
	go func() {
		defer close(over)
		for ctx.Err() == nil {
			c.ProduceSync(ctx, kgo.StringRecord("v"))
			c.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 65<<10))) // too large to go inline
		}
	}()
	return func() {
		cancel()
		<-over
		c.Close()
	}
}

// coordinatorOf is the broker that coordinates the group readers, once one does that is not gone.
func coordinatorOf(t *testing.T, c *kgo.Client, gone int32) (id int32, addr string) {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorKeys = []string{"readers"}
	require.NoError(t, nodes.Eventually(t.Context(), "a coordinator", func() (bool, error) {
		answer, err := request.RequestWith(t.Context(), c)
		if err != nil || answer.Coordinators[0].ErrorCode != 0 || answer.Coordinators[0].NodeID == gone {
			return false, nil
		}
		found := &answer.Coordinators[0]
		id, addr = found.NodeID, fmt.Sprintf("%s:%d", found.Host, found.Port)
		return true, nil
	}))
	return id, addr
}

// A member of a group keeps its generation and goes on committing when the broker that
// coordinates it is killed. It speaks for itself here: libraries join again after some errors of
// the network.
func TestKilledCoordinatorCausesNoRebalance(t *testing.T) {
	c, addrs := startBrokers(t)
	client := func(addrs []string) *kgo.Client {
		c, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.MetadataMinAge(50*time.Millisecond))
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	}
	first := client(addrs)
	_, err := kadm.NewClient(first).CreateTopic(t.Context(), 1, -1, nil, "orders")
	require.NoError(t, err)
	const nobody = -1
	coordinator, at := coordinatorOf(t, first, nobody)
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "readers", "consumer", 30_000, 30_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	joined, err := join.RequestWith(t.Context(), first.Broker(int(coordinator)))
	require.NoError(t, err)
	join.MemberID = joined.MemberID // the first answer gives it
	joined, err = join.RequestWith(t.Context(), first.Broker(int(coordinator)))
	require.NoError(t, err)
	require.Zero(t, joined.ErrorCode)
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.Generation, sync.MemberID = "readers", joined.Generation, joined.MemberID
	sync.ProtocolType, sync.Protocol = joined.ProtocolType, joined.Protocol
	synced, err := sync.RequestWith(t.Context(), first.Broker(int(coordinator)))
	require.NoError(t, err)
	require.Zero(t, synced.ErrorCode)

	dead := slices.Index(addrs, at)
	c.nodes[dead].Kill()
	second := client(slices.Delete(addrs, dead, dead+1))
	next, _ := coordinatorOf(t, second, coordinator)
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group, beat.Generation, beat.MemberID = "readers", joined.Generation, joined.MemberID
	alive, err := beat.RequestWith(t.Context(), second.Broker(int(next)))
	require.NoError(t, err)
	require.Zero(t, alive.ErrorCode)
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Generation, commit.MemberID = "readers", joined.Generation, joined.MemberID
	commit.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7, LeaderEpoch: -1}}},
	}
	commit.Version = 9 // by the topic's name
	committed, err := commit.RequestWith(t.Context(), second.Broker(int(next)))
	require.NoError(t, err)
	require.Zero(t, committed.Topics[0].Partitions[0].ErrorCode)
}
