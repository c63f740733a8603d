package broker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
	"github.com/cpnode/cpnode/worker"
)

func patiently(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func fetched(response kmsg.Response) *kmsg.FetchResponseTopicPartition {
	return &response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

// poll returns the values of the next so many records.
func poll(t *testing.T, c *kgo.Client, records int) (values []string) {
	for ctx := patiently(t); len(values) < records; {
		fetches := c.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "after %v", values)
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func shortSessions(c *raftnode.Config) { c.Settings.BrokerSessionMs = 4000 }

func TestRemoteBrokersAreACluster(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 3)
		a, b := p.startBroker(t, "a"), p.startBroker(t, "b")
		ctx, admin := patiently(t), kadm.NewClient(a.client(t))
		_, err := admin.CreateTopic(ctx, 8, -1, nil, "orders")
		require.NoError(t, err)
		producer := a.client(t, kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("orders"),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		consumer := b.client(t, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit())
		var want []string
		for i := range 6 {
			require.NoError(t, producer.BeginTransaction())
			for j := range 8 {
				require.NoError(t, producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i, j))).FirstErr())
				if i%2 == 1 {
					want = append(want, fmt.Sprint(i, j))
				}
			}
			require.NoError(t, producer.EndTransaction(ctx, i%2 == 1))
		}
		require.ElementsMatch(t, want, poll(t, consumer, len(want)))
		require.NoError(t, consumer.CommitUncommittedOffsets(ctx))

		quorum := dialLine(t, b.addr).ask(&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
			Topic: quorumTopic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
		}}})
		require.Len(t, quorum.(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0].CurrentVoters, 3)
		until(t, "followers feed the brokers", func() bool { return metric(t, p.leader().registry, "cpnode_watch_broker_feeds") == 0 })

		_, err = admin.DeleteTopic(ctx, "orders")
		require.NoError(t, err)
		metadata := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
		for _, l := range []line{dialLine(t, a.addr), dialLine(t, b.addr)} {
			until(t, "each broker hears of the deletion", func() bool { return l.errorOf(metadata) == error(kerr.UnknownTopicOrPartition) })
		}
	})
}

func feeds(t *testing.T, n *planeNode) int { return metric(t, n.registry, "cpnode_watch_broker_feeds") }

func inZoneOf(node int) func(*api.ClientConfig, *Config) {
	return func(_ *api.ClientConfig, c *Config) { c.Rack = fmt.Sprint("zone", node) }
}

func TestRemoteChoosesTheNodeInItsZone(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 3)
		for i, n := range p.nodes { // the leader too
			p.startBroker(t, fmt.Sprint(i), inZoneOf(i))
			until(t, "the node of its zone feeds it", func() bool { return feeds(t, n) == 1 })
		}
	})
}

func TestRemoteReturnsToItsZone(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 3)
		own := slices.IndexFunc(p.nodes, func(n *planeNode) bool { return n != p.leader() })
		b := p.startBroker(t, "b", inZoneOf(own))
		func() {
			thaw := b.cables[own].freeze()
			defer thaw()
			until(t, "another node feeds it", func() bool { return feeds(t, p.nodes[(own+1)%3])+feeds(t, p.nodes[(own+2)%3]) == 1 })
		}()
		until(t, "it has left that one", func() bool {
			return feeds(t, p.nodes[own]) == 1 && feeds(t, p.nodes[(own+1)%3])+feeds(t, p.nodes[(own+2)%3]) == 0
		})
	})
}

func TestRemoteWithoutAZoneLeavesANewLeader(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 3)
		p.startBroker(t, "b")
		until(t, "a follower feeds it", func() bool { return feeds(t, p.leader()) == 0 })
		var feeder int
		until(t, "the feed has begun", func() bool {
			feeder = slices.IndexFunc(p.nodes, func(n *planeNode) bool { return feeds(t, n) == 1 })
			return feeder >= 0
		})
		require.NoError(t, p.leader().node.Transfer(t.Context(), p.nodes[feeder].node.Status().NodeID))
		until(t, "it leaves the new leader", func() bool { return feeds(t, p.nodes[feeder]) == 0 })
	})
}

// A commit that the frozen node never tells of wakes the consumer all the same.
func TestRemoteLeavesAFrozenNode(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 3)
		p.addTopic(t, "orders", 1)
		reader := p.startBroker(t, "reader")
		feeder := slices.IndexFunc(p.nodes, func(n *planeNode) bool { return metric(t, n.registry, "cpnode_watch_broker_feeds") == 1 })
		writer, l := dialLine(t, p.startBroker(t, "writer").addr), dialLine(t, reader.addr)
		require.NoError(t, l.errorOf(fetchFrom("orders", 0, 0, 0)))
		thaw := reader.cables[feeder].freeze()
		defer thaw()
		request := fetchFrom("orders", 0, 0, patience)
		l.send(request)
		require.Zero(t, writer.produce("orders", batchtest.Of(1, nil)).ErrorCode)
		require.NotEmpty(t, fetched(l.receive(request)).RecordBatches)
	})
}

func TestTwentyRemoteBrokersStartAtOnce(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 3)
		for i := range 50 {
			p.addTopic(t, fmt.Sprint("topic", i), 1)
		}
		leader := p.leader()
		before := leader.node.Status().LastIndex
		brokers := make([]*remoteBroker, 20)
		var starting sync.WaitGroup
		for i := range brokers {
			starting.Go(func() { brokers[i] = p.startBroker(t, fmt.Sprint(i)) })
		}
		starting.Wait()
		for _, b := range brokers {
			until(t, "each knows all", func() bool { return len(b.brokers.List(t.Context())) == len(brokers) })
			require.Zero(t, b.calls(t, "linearizable")+b.calls(t, "stale"), "a broker starts without reading the state")
		}
		require.LessOrEqual(t, leader.node.Status().LastIndex-before, uint64(len(brokers)+2), "one entry each")
	})
}

// tailCosts has so many consumers without sessions follow ten commits of another broker, and returns what that takes.
func tailCosts(t *testing.T, consumers int) (calls int, bytes int64) {
	const commits, recordBytes = 10, 20 << 10
	p := startNodes(t, 1)
	p.addTopic(t, "orders", 1)
	p.addTopic(t, "others", 1)
	writer, reader := dialLine(t, p.startBroker(t, "writer").addr), p.startBroker(t, "reader")
	lines := make([]line, consumers)
	for i := range lines {
		lines[i] = dialLine(t, reader.addr)
	}
	batch := batchtest.Of(1, func(b *kmsg.RecordBatch) {
		r := kmsg.Record{Value: make([]byte, recordBytes)}
		rand.NewChaCha8([32]byte{}).Read(r.Value) // or they would be compressed
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(nil)
	})
	for _, l := range lines {
		require.NoError(t, l.errorOf(fetchFrom("orders", 0, 0, 0)))
	}
	for offset := range int64(commits) {
		request := fetchFrom("orders", 0, offset, patience)
		for _, l := range lines {
			l.send(request)
		}
		require.Zero(t, writer.produce("others", batch).ErrorCode)
		require.Zero(t, writer.produce("orders", batch).ErrorCode)
		for _, l := range lines {
			require.Len(t, fetched(l.receive(request)).RecordBatches, len(batch))
		}
	}
	require.Zero(t, reader.calls(t, "linearizable"))
	require.Equal(t, 1, metric(t, reader.registry, "cpnode_remote_subscriptions"))
	require.Greater(t, reader.cables[0].bytes(), int64(commits*recordBytes), "the records are inline")
	require.Less(t, reader.cables[0].bytes(), int64(commits*recordBytes*5/4), "and cross the network once")
	return reader.calls(t, "stale"), reader.cables[0].bytes()
}

func TestRemoteConsumersShareTheirLookups(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		// The topic, the end of the log, its subscription, and one for each commit. Many consumers on a busy machine may take two.
		for consumers, most := range map[int]int{1: 13, 100: 23} {
			calls, bytes := tailCosts(t, consumers)
			t.Logf("%d consumers: %d calls, %d bytes", consumers, calls, bytes)
			require.LessOrEqual(t, calls, most)
		}
	})
}

func TestRemoteIdleConsumersCostNoCalls(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 1)
		p.addTopic(t, "idle", 1)
		p.addTopic(t, "busy", 1)
		b := p.startBroker(t, "b")
		writer, request := dialLine(t, b.addr), fetchFrom("idle", 0, 0, 10*time.Millisecond)
		lines := make([]line, 1000)
		for i := range lines {
			lines[i] = dialLine(t, b.addr)
			synctest.Wait() // the listener's backlog is shorter
		}
		for range 3 {
			for _, l := range lines {
				l.send(request)
			}
			require.Zero(t, writer.produce("busy", batchtest.Of(1, nil)).ErrorCode)
			for _, l := range lines {
				require.NoError(t, firstError(l.receive(request)))
			}
		}
		require.LessOrEqual(t, b.calls(t, "stale"), 4, "two topics, the end of the log, and its subscription")
		require.Zero(t, b.calls(t, "linearizable"))
	})
}

// Each answer has the record that was acknowledged before, though a follower gives most of them.
func TestRemoteReadsItsOwnCommits(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 3)
		p.addTopic(t, "orders", 1)
		b := p.startBroker(t, "b")
		l, askers := dialLine(t, b.addr), make([]line, 30)
		for i := range askers {
			askers[i] = dialLine(t, b.addr)
		}
		other := dialLine(t, p.startBroker(t, "other").addr)
		latest := &kmsg.ListOffsetsRequest{Version: 4, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "orders",
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}}
		for i := range 30 {
			if i%10 == 9 { // it changes nodes
				b.reconnect(p)
			}
			offset := l.produce("orders", batchtest.Of(1, nil)).BaseOffset
			found := fetched(l.ask(fetchFrom("orders", 0, offset, 0)))
			require.Equal(t, offset+1, found.HighWatermark)
			require.NotEmpty(t, found.RecordBatches)

			offset = other.produce("orders", batchtest.Of(1, nil)).BaseOffset
			for _, asker := range askers {
				asker.send(latest)
			}
			for _, asker := range askers {
				require.Equal(t, offset+1, asker.receive(latest).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset)
			}
		}
		require.Positive(t, b.calls(t, "list-offsets", "stale"), "concurrent linearizable reads share a call to the leader")
		require.Zero(t, b.calls(t, "find-batches", "linearizable"))
	})
}

// The tails of a remote broker answer as the state does, whatever transactions are open.
func TestRemoteFetchesAreThoseOfANode(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		seed := rand.Uint64()
		t.Log("seed", seed)
		random, p := rand.New(rand.NewPCG(seed, 0)), startNodes(t, 1)
		p.addTopic(t, "t0", 2)
		remote := p.startBroker(t, "remote")
		config := brokerConfig(t)
		config.NodeID, config.ClusterID = "n0", remote.remote.ClusterID()
		own, err := New(p.nodes[0].Embedded, p.bucket, config)
		require.NoError(t, err)
		t.Cleanup(func() { own.Close() })
		listener := simtime.Listen(t)
		go own.Serve(listener)
		until(t, "the node's broker is in service", own.brokers.InService)
		atNode, atRemote := dialLine(t, listener.Addr().String()), dialLine(t, remote.addr)
		producers := []*transactor{atRemote.initTransactor("a", secondProtocol), atRemote.initTransactor("b", secondProtocol)}
		var open [2]bool
		for range 100 {
			if i := random.IntN(2); open[i] && random.IntN(2) == 0 {
				producers[i].finish(random.IntN(2) == 0)
				open[i] = false
			} else {
				producers[i].write(0)
				open[i] = true
			}
			request := fetchFrom("t0", 0, max(atNode.highWatermark(0)-random.Int64N(8), 0), 0)
			request.IsolationLevel = int8(min(random.IntN(4), 1))
			want := fetched(atNode.ask(request))
			var got *kmsg.FetchResponseTopicPartition
			until(t, "the remote broker has the end of the log", func() bool {
				got = fetched(atRemote.ask(request))
				return got.HighWatermark == want.HighWatermark
			})
			require.Equal(t, want, got)
		}
	})
}

func TestTransientBrokersComeAndGo(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 1, shortSessions)
		stays := p.startBroker(t, "stays")
		ids := map[int32]bool{stays.id(): true}
		for range 5 {
			b := p.startBroker(t, "again")
			require.False(t, ids[b.id()], "an id is used once")
			ids[b.id()] = true
			require.NoError(t, b.Close())
			require.Equal(t, []int32{stays.id()}, p.brokerRows(t))
		}

		lost, l := p.startBroker(t, "lost"), dialLine(t, stays.addr)
		p.addTopic(t, "orders", 1)
		atLost := dialLine(t, lost.addr)
		require.NoError(t, atLost.errorOf(fetchFrom("orders", 0, 0, 0)))
		group, first := 0, lost.id()
		coordinator := func() int32 {
			return l.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: fmt.Sprint(group)}).(*kmsg.FindCoordinatorResponse).NodeID
		}
		until(t, "it coordinates a group", func() bool { group++; return coordinator() == first })
		lost.cutOff()
		until(t, "its group moves", func() bool { return coordinator() == stays.id() })
		require.Equal(t, []int32{stays.id()}, p.brokerRows(t))
		require.ErrorContains(t, lost.remote.Ready(), "unreachable")
		require.Equal(t, kerr.NotLeaderForPartition.Code, atLost.produce("orders", batchtest.Of(1, nil)).ErrorCode)
		require.Equal(t, kerr.NotLeaderForPartition, atLost.errorOf(fetchFrom("orders", 0, 0, 0)))
		atLost.send(&kmsg.MetadataRequest{Version: 9})
		atLost.requireEnd("it does not say that there are no topics")

		lost.reconnect(p)
		until(t, "it joins again", lost.brokers.InService)
		require.NotEqual(t, first, lost.id())
		require.Zero(t, dialLine(t, lost.addr).produce("orders", batchtest.Of(1, nil)).ErrorCode)
	})
}

func TestBrokersOfOneNameDoNotEvictEachOther(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 1, shortSessions)
		node, err := p.nodes[0].RegisterNodeBroker(t.Context(), &ops.RegisterNodeBrokerRequest{NodeID: "n0", IncarnationID: "i"})
		require.NoError(t, err)
		sameAddress := func(_ *api.ClientConfig, c *Config) { c.AdvertisedAddr = "127.0.0.1:9" }
		a := p.startBroker(t, "n0", sameAddress)
		replaced := a.id()
		b := p.startBroker(t, "n0", sameAddress)
		require.NotContains(t, p.brokerRows(t), replaced, "a restart need not wait for the session of its predecessor")
		until(t, "the first one joins again", func() bool { return a.id() != replaced && a.brokers.InService() })
		require.Equal(t, []int32{node.BrokerID, b.id(), a.id()}, p.brokerRows(t))
	})
}

func TestRemoteBrokerNeverCommitsToAnotherCluster(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		own, other := startNodes(t, 1), startNodes(t, 1)
		id := own.addTopic(t, "orders", 1)
		_, err := other.nodes[0].CreateTopics(t.Context(),
			&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "orders", NumPartitions: 1}}})
		require.NoError(t, err)
		b := own.startBroker(t, "b")
		before := other.nodes[0].node.Status().LastIndex
		b.reconnect(other)
		_, err = b.remote.CommitFile(t.Context(),
			&ops.CommitFileRequest{ObjectKey: "k", Format: 1, FileSize: 100,
				Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 1).At(0, 100)}})
		require.ErrorContains(t, err, "another cluster")
		until(t, "it says so", func() bool { return strings.Contains(fmt.Sprint(b.remote.Ready()), "another cluster") })
		require.Equal(t, before, other.nodes[0].node.Status().LastIndex)
		b.reconnect(own)
		awaitReady(t, b.remote)
		require.Zero(t, dialLine(t, b.addr).produce("orders", batchtest.Of(1, nil)).BaseOffset)
	})
}

func TestRemoteBrokersMergeAndReportTheirLag(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 1, shortSessions)
		id := p.addTopic(t, "orders", 1)
		b := p.startBroker(t, "b", func(_ *api.ClientConfig, c *Config) { c.InlineMaxBytes, c.InlineBudgetBytes = 0, 0 })
		l := dialLine(t, b.addr)
		for range 32 {
			require.Zero(t, l.produce("orders", batchtest.Of(1, nil)).ErrorCode)
		}
		want := fetched(l.ask(fetchFrom("orders", 0, 0, 0))).RecordBatches
		config, mayPut := merge.DefaultConfig(), make(chan struct{})
		config.MinAge, config.Interval = 0, 50*time.Millisecond
		held := objectstore.Intercept(p.bucket, func(_ context.Context, _ objectstore.Request, do func() error) error {
			<-mayPut
			return do()
		})
		merger := merge.NewShared(config, b.remote, "b", held, func() string { return ObjectPrefix(b.remote.ClusterID()) }, worker.Deps{})
		b.remote.ReportMergeLag(merger.Lag)
		go merger.Run(t.Context())
		until(t, "the leader knows of the lag", func() bool {
			status, err := p.nodes[0].ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
			return err == nil && status.MergeLagMs > 0
		})
		close(mayPut)
		until(t, "the rows are merged", func() bool {
			found, err := p.nodes[0].FindBatches(t.Context(),
				&ops.FindBatchesRequest{FetchMaxBytes: 1 << 20,
					Requests: []ops.FindBatches{{TopicID: id, MaxPartitionFetchBytes: 1 << 20}}})
			return err == nil && len(found.Responses[0].Batches) == 1
		})
		require.Equal(t, want, fetched(l.ask(fetchFrom("orders", 0, 0, 0))).RecordBatches)
		require.Zero(t, b.calls(t, "linearizable"))
	})
}

func TestRemoteBrokerLooksUpNamedTopicsTogether(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startNodes(t, 1)
		byName, byID := &kmsg.MetadataRequest{Version: 12}, &kmsg.MetadataRequest{Version: 12}
		for i := range 20 {
			p.addTopic(t, fmt.Sprint("named", i), 1)
			byName.Topics = append(byName.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint("named", i))},
				kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint("missing", i))})
			byID.Topics = append(byID.Topics, kmsg.MetadataRequestTopic{TopicID: p.addTopic(t, fmt.Sprint("numbered", i), 1)})
		}
		b := p.startBroker(t, "b")
		l := dialLine(t, b.addr)
		require.Len(t, codesIn(l.ask(byName)), 20)
		require.Equal(t, 2, b.calls(t, "find-topics"), "one for all, and one at the leader for those that are missing")
		require.Empty(t, codesIn(l.ask(byID)))
		require.LessOrEqual(t, b.calls(t, "find-topics"), 4)
		require.Zero(t, b.calls(t, "describe-topic"))
	})
}
