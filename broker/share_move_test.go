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

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/internal/kafka/placement"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// joinQueue makes the line's client a member of a group that reads t0. The line leads to the coordinator.
func (l line) joinQueue(group, member string) {
	r := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: member, SubscribedTopicNames: []string{"t0"}}
	until(l.t, "the member joins", func() bool { return l.errorOf(r) == nil })
}

// queueCluster is a queue whose brokers come one by one.
type queueCluster struct {
	*queue
	t          *testing.T
	node       *countedBroker
	addrs      []string
	registries []*prometheus.Registry
}

func startQueueCluster(t *testing.T, partitions int32, drain time.Duration) *queueCluster {
	registry := prometheus.NewRegistry()
	b := startCounted(t, func(_ *raftnode.Config, c *Config) {
		c.Registerer = registry
		c.DrainTime = drain
	})
	b.addTopics(t, 1, partitions)
	q := newQueue(t, b.embedded, b.Broker, "t0", groupconfig.ShareLockDuration.Name, "60000")
	dialLine(t, b.addr).joinQueue("q", "m")
	return &queueCluster{q, t, b, []string{b.addr}, []*prometheus.Registry{registry}}
}

func (c *queueCluster) addBroker() {
	config, registry := brokerConfig(c.t), prometheus.NewRegistry()
	config.NodeID = fmt.Sprint("added", len(c.addrs))
	config.Transient = true
	config.Registerer = registry
	c.addrs = append(c.addrs, serveBeside(c.t, c.plane, c.node.bucket, config).RemoteAddr().String())
	c.registries = append(c.registries, registry)
	for _, addr := range c.addrs {
		l := dialLine(c.t, addr)
		until(c.t, "all brokers are listed", func() bool { return len(l.brokers()) == len(c.addrs) })
	}
}

func (c *queueCluster) moving() (partitions int) {
	for _, registry := range c.registries {
		partitions += metric(c.t, registry, "cpnode_kafka_share_moving_partitions")
	}
	return partitions
}

// leaderAddrs are those that Metadata names for t0.
func (l line) leaderAddrs() (addrs []string) {
	response := l.ask(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t0")}}}).(*kmsg.MetadataResponse)
	byID := map[int32]string{}
	for _, b := range response.Brokers {
		byID[b.NodeID] = fmt.Sprint(b.Host, ":", b.Port)
	}
	for _, p := range response.Topics[0].Partitions {
		addrs = append(addrs, byID[p.Leader])
	}
	return addrs
}

func (c *queueCluster) workerOf(addr string, partition int) *queueWorker {
	w := c.worker(addr)
	w.partitions = []int32{int32(partition)}
	return w
}

// startJobs has one worker lock the first record of each partition.
func (c *queueCluster) startJobs(holders []string) (workers []*queueWorker) {
	for p, addr := range holders {
		w := c.workerOf(addr, p)
		w.fillOnce(int32(p))
		require.Equal(c.t, "0-0 x1", w.fetch(1))
		workers = append(workers, w)
	}
	return workers
}

func TestRunningJobsKeepTheirLocksWhenLeadersChange(t *testing.T) {
	const partitions = 6
	for name, change := range map[string]func(*queueCluster){
		"a broker joins": (*queueCluster).addBroker,
		"partitions are added": func(c *queueCluster) {
			r := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t0", Count: 10 * partitions}}}
			require.NoError(c.t, dialLine(c.t, c.node.addr).errorOf(r))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				c := startQueueCluster(t, partitions, 0)
				c.addBroker()
				l := dialLine(t, c.node.addr)
				before := l.leaderAddrs()
				workers := c.startJobs(before)
				change(c)
				until(t, "a holder has noticed", func() bool { return c.moving() > 0 })
				for _, addr := range c.addrs {
					require.Equal(t, before, dialLine(t, addr).leaderAddrs()[:partitions], "clients would drop their acknowledgements")
					for p, holder := range before {
						if addr != holder {
							require.Equal(t, kerr.NotLeaderForPartition.Message, c.workerOf(addr, p).fetch(1))
						}
					}
				}

				for _, w := range workers {
					require.NoError(t, w.ack(0, 0, ackRenew))
					require.NoError(t, w.ack(0, 0, ackAccept))
				}
				topic, err := c.node.topics.Current(t.Context(), "t0", c.topic)
				require.NoError(t, err)
				for p := range int32(partitions) {
					at := c.node.brokers.Leaders(t.Context()).Of(topic, p).Listeners[ops.ProtocolPlaintext]
					leader := fmt.Sprint(at.Host, ":", at.Port)
					until(t, "the partition has moved", func() bool { return l.leaderAddrs()[p] == leader })
					l.fillOnce(p)
					w := c.workerOf(leader, int(p))
					until(t, "its leader delivers the next record only", func() bool { return w.poll() == "1-1 x1" })
				}
				require.Zero(t, c.moving())
			})
		})
	}
}

// franz-go drops an acknowledgement, unsent, if its metadata names another leader by then.
func TestFranzGoFinishesAJobAfterABrokerHasJoined(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startQueueCluster(t, 2, 0)
		topic, err := c.node.topics.Current(t.Context(), "t0", c.topic)
		require.NoError(t, err)
		moves := int32(0) // the partition in the range of a second broker
		if placement.Range(placement.Position(topic.TopicID, 0, 2), 2) == 0 {
			moves = 1
		}
		l := dialLine(t, c.node.addr)
		require.NoError(t, l.errorOf(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "q", MemberID: "m", MemberEpoch: -1}))
		member := kafkaClient(t, kgo.SeedBrokers(c.node.addr), kgo.ConsumeTopics("t0"), kgo.ShareGroup("q"),
			kgo.FetchMaxWait(50*time.Millisecond), kgo.MetadataMinAge(10*time.Millisecond), kgo.MetadataMaxAge(50*time.Millisecond))
		next := func() *kgo.Record {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			l.fillOnce(moves)
			fetches := member.PollRecords(ctx, 1)
			require.NoError(t, fetches.Err())
			return fetches.Records()[0]
		}
		job := next()
		c.addBroker()
		until(t, "the holder and the member have noticed", func() bool { return c.moving() == 1 && len(member.DiscoveredBrokers()) == 2 })
		job.Ack(kgo.AckAccept)
		require.NoError(t, member.FlushAcks(t.Context()))
		until(t, "the partition has moved", func() bool { return c.moving() == 0 })
		require.Equal(t, int64(1), next().Offset)
	})
}

func TestPinThatItsBrokerDoesNotKnowIsRemoved(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startQueueCluster(t, 2, 0)
		c.addBroker()
		l := dialLine(t, c.node.addr)
		leaders, p := l.leaderAddrs(), 0
		if leaders[0] == c.node.addr {
			p = 1
		}
		id, _ := c.node.brokers.Self()
		row := ops.SharePartition{GroupID: "q", TopicID: c.topic, Partition: int32(p)}
		_, err := c.plane.ClaimSharePartitions(t.Context(), &ops.ClaimSharePartitionsRequest{
			BrokerID: id, BrokerEpoch: c.node.brokers.Leaders(t.Context()).ByID(id).Epoch, Pin: true,
			Partitions: []ops.ClaimSharePartition{{SharePartition: row}},
		})
		require.NoError(t, err)
		until(t, "members are sent to the pin", func() bool { return l.leaderAddrs()[p] == c.node.addr })
		require.Equal(t, kerr.NotLeaderForPartition.Message, c.workerOf(c.node.addr, p).fetch(1))
		until(t, "members are sent to the leader", func() bool { return l.leaderAddrs()[p] == leaders[p] })
	})
}

func TestDrainWaitsForRunningJobs(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startQueueCluster(t, 1, time.Hour)
		w := c.startJobs([]string{c.node.addr})[0]
		c.addBroker()
		other, drained := dialLine(t, c.addrs[1]), make(chan struct{})
		go func() {
			defer close(drained)
			c.node.Drain(t.Context())
		}()
		t.Cleanup(func() { <-drained })
		next := int64(1)
		until(t, "the broker gives out no more records", func() bool {
			w.fill(1)
			if w.poll() == "" {
				return true
			}
			next++
			return false
		})
		require.Len(t, other.brokers(), 2)
		require.NoError(t, w.ack(0, next-1, ackAccept))
		until(t, "the broker has withdrawn", func() bool { return len(other.brokers()) == 1 })
		successor := c.worker(c.addrs[1])
		until(t, "no job is done again", func() bool { return successor.poll() == fmt.Sprintf("%d-%[1]d x1", next) })
	})
}

func TestPrepareWithdrawLetsRunningJobsEnd(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startQueueCluster(t, 1, 0)
		w := c.startJobs([]string{c.node.addr})[0]
		require.False(t, c.node.PrepareWithdraw())
		w.fill(1)
		require.Empty(t, w.poll())
		require.NoError(t, w.ack(0, 0, ackAccept))
		require.True(t, c.node.PrepareWithdraw())
		c.node.Rejoin()
		require.Equal(t, "1-1 x1", w.fetch(1))
	})
}

func TestDrainGivesUpAJobThatOutlastsIt(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startQueueCluster(t, 1, 100*time.Millisecond)
		c.startJobs([]string{c.node.addr})
		c.addBroker()
		c.node.Drain(t.Context())
		successor := c.worker(c.addrs[1])
		until(t, "the job is given out again", func() bool { return successor.poll() == "0-0 x1" })
	})
}

// One poll can merge the responses of several brokers, so one attempt alone would not prove that a record is at fault.
func TestAmongSeveralBrokersTheLastTwoAttemptsAreAlone(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		c := startQueueCluster(t, 1, 0)
		c.addBroker()
		w := c.workerOf(dialLine(t, c.node.addr).leaderAddrs()[0], 0)
		w.fill(4)
		for attempt := 1; attempt <= 3; attempt++ {
			require.Equal(t, fmt.Sprint("0-3 x", attempt), w.fetch(100))
			require.NoError(t, w.ack(0, 3, ackRelease))
		}
		require.Equal(t, "0-0 x4", w.fetch(100))
		require.NoError(t, w.ack(0, 0, ackRelease))
		var rest []string
		for range 4 { // their order depends on the pause before the last attempt
			rest = append(rest, w.fetch(100))
		}
		require.ElementsMatch(t, []string{"1-1 x4", "2-2 x4", "3-3 x4", "0-0 x5"}, rest)
	})
}
