package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// startDrainable has a topic t0 with two partitions, and would drain for longer than any test.
func startDrainable(t *testing.T) *countedBroker {
	b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.DrainTime = time.Hour })
	b.addTopics(t, 1, 2)
	return b
}

// addBroker starts a broker without a disk, and returns a connection to it and its id once b knows it.
func (b *countedBroker) addBroker(t *testing.T) (l line, id int32) {
	config, before := brokerConfig(t), len(b.brokers.List(t.Context()))
	config.NodeID, config.Transient = fmt.Sprint("added", before), true
	l = serveBeside(t, b.embedded, b.bucket, config)
	until(t, "the broker is listed", func() bool { return len(b.brokers.List(t.Context())) > before })
	return l, b.brokers.List(t.Context())[before].ID
}

// startDrain returns once the other broker no longer lists b. done is closed when Drain returns.
func (b *countedBroker) startDrain(t *testing.T, other line) (done <-chan struct{}, cancel func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	ended := make(chan struct{})
	running.Go(func() { b.Drain(ctx); close(ended) })
	t.Cleanup(running.Wait)
	until(t, "the broker has withdrawn", func() bool { return len(other.brokers()) == 1 })
	return ended, cancel
}

func (b *countedBroker) skipDrainTo(part float64) {
	b.drainBegan.Store(new(time.Now().Add(-time.Duration(part * float64(b.config.DrainTime)))))
}

func (l line) brokers() []kmsg.MetadataResponseBroker {
	return l.ask(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}}).(*kmsg.MetadataResponse).Brokers
}

func (l line) requireDisconnected() {
	_, err := l.frame()
	require.ErrorIs(l.t, err, io.EOF)
}

// connectionOf returns the broker's end of a connection; nil once it is closed.
func (b *countedBroker) connectionOf(l line) *connection {
	for _, c := range b.openConnections() {
		if c.RemoteAddr().String() == l.LocalAddr().String() {
			return c
		}
	}
	return nil
}

// hangUp returns when the broker has completed all that a client has sent.
func (b *countedBroker) hangUp(t *testing.T, l line) {
	require.NoError(t, l.Close())
	until(t, "the connection has ended", func() bool { return b.connectionOf(l) == nil })
}

func (l line) coordinatorOf(group string) int32 {
	return l.ask(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: group}).(*kmsg.FindCoordinatorResponse).NodeID
}

// joinAlone makes a stable group of one member, and returns that one's heartbeat.
func (l line) joinAlone(group string) *kmsg.HeartbeatRequest {
	joined := l.ask(&kmsg.JoinGroupRequest{Version: 2, Group: group, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}).(*kmsg.JoinGroupResponse)
	require.Zero(l.t, joined.ErrorCode)
	synced := l.ask(&kmsg.SyncGroupRequest{Group: group, Generation: joined.Generation, MemberID: joined.MemberID})
	require.Zero(l.t, synced.(*kmsg.SyncGroupResponse).ErrorCode)
	return &kmsg.HeartbeatRequest{Group: group, Generation: joined.Generation, MemberID: joined.MemberID}
}

func (l line) beat(r *kmsg.HeartbeatRequest) error {
	return kerr.ErrorForCode(l.ask(r).(*kmsg.HeartbeatResponse).ErrorCode)
}

func TestDrainDirectsClientsToOtherBrokers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		quiet, consumer := dialLine(t, b.addr), dialWith(t, b.addr, "librdkafka")
		require.NoError(t, quiet.errorOf(sequenced(0, 7, 0)))
		heartbeat := consumer.joinAlone("g")
		consumer.fetchBoth()
		other, id := b.addBroker(t)
		done, cancel := b.startDrain(t, other)

		member := dialWith(t, b.addr, "librdkafka")
		require.Equal(t, kerr.NotCoordinator, member.beat(heartbeat))
		require.Equal(t, id, member.coordinatorOf("g"))
		require.NoError(t, other.beat(heartbeat), "the group goes on without a rebalance")

		response := member.ask(sequenced(0, 7, 1)).(*kmsg.ProduceResponse)
		require.Equal(t, kerr.NotLeaderForPartition, firstError(response))
		require.Equal(t, id, produced(response)[0].CurrentLeader.LeaderID)

		quiet.requireDisconnected()
		listed := dialLine(t, b.addr).brokers()
		require.Len(t, listed, 1)
		require.Equal(t, id, listed[0].NodeID)
		cancel()
		<-done
	})
}

func TestDrainMovesAConsumerThatIsBehind(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		consumer := dialWith(t, b.addr, "librdkafka")
		require.NoError(t, consumer.errorOf(sequenced(0, 7, 0)))
		other, _ := b.addBroker(t)
		consumer.fetchBoth()
		b.startDrain(t, other)
		until(t, "it is redirected", func() bool { return consumer.fetchBoth()[0].ErrorCode == kerr.NotLeaderForPartition.Code })
	})
}

func TestDrainLosesNothingOfProducersThatDoNotRetry(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		b.startDrain(t, other)

		acknowledged := dialWith(t, b.addr, "sarama")
		response := acknowledged.ask(sequenced(0, -1, 0)).(*kmsg.ProduceResponse)
		require.NoError(t, firstError(response))
		require.Positive(t, response.ThrottleMillis, "so it has nothing in flight when its connection ends")
		acknowledged.requireDisconnected()

		acknowledged.send(sequenced(0, -1, 0)) // sarama notices the end only now, and sends this again elsewhere
		b.hangUp(t, acknowledged)
		require.EqualValues(t, 1, other.highWatermark(0))

		unacknowledged, request := dialLine(t, b.addr), sequenced(1, -1, 0)
		request.Acks = 0
		unacknowledged.send(request)
		unacknowledged.requireDisconnected()
		unacknowledged.send(request) // it was on its way
		until(t, "both are stored", func() bool { return other.highWatermark(1) == 2 })

		b.skipDrainTo(acceptProduceFraction)
		require.Equal(t, kerr.NotLeaderForPartition, dialWith(t, b.addr, "sarama").errorOf(sequenced(0, -1, 0)), "it has had its time")
	})
}

func TestDrainNeverRejectsKafkajs(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		l := dialLine(t, b.addr)
		for _, producerID := range []int64{7, -1} {
			response := l.ask(inVersion(7, sequenced(0, producerID, 0))).(*kmsg.ProduceResponse)
			require.NoError(t, firstError(response))
			require.Zero(t, response.ThrottleMillis, "a request that waits for it would fail with the connection")
		}
		require.NoError(t, l.errorOf(l.initTransactor("tx", firstProtocol).addGroupRequest()), "it would not retry")
		require.Equal(t, kerr.CoordinatorNotAvailable, dialWith(t, b.addr, "librdkafka").errorOf(initRequest("other")))

		b.skipDrainTo(moveClientsFraction)
		until(t, "it is disconnected after a response", func() bool {
			l.send(&kmsg.MetadataRequest{})
			_, err := l.frame()
			return err != nil
		})
	})
}

// It may have to wait five seconds for its next Metadata request.
func TestDrainServesFranzGoBetweenRedirects(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		l, sequence := dialWith(t, b.addr, "kgo"), int32(0)
		for range 2 {
			until(t, "it is redirected", func() bool {
				err := l.errorOf(sequenced(0, 7, sequence))
				if err == nil {
					sequence++
				}
				return errors.Is(err, kerr.NotLeaderForPartition)
			})
			require.NoError(t, l.errorOf(sequenced(0, 7, sequence)))
			sequence++
		}
	})
}

func TestDrainLetsPlatformaticMoveByItself(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		r := kmsg.NewPtrFetchRequest()
		r.Version, r.MinBytes, r.MaxWaitMillis = 17, 1, math.MaxInt32
		r.Topics = []kmsg.FetchRequestTopic{{Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
		r.Topics[0].TopicID = other.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics[0].TopicID
		fetch := func(l line) error {
			return kerr.ErrorForCode(l.ask(r).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
		}
		require.NoError(t, fetch(dialLine(t, b.addr)))
		require.Equal(t, kerr.NotLeaderForPartition, fetch(dialWith(t, b.addr, "kgo")))
		b.skipDrainTo(keepClientsFraction)
		require.NoError(t, fetch(dialLine(t, b.addr)))
	})
}

// A client takes its connection for one to the leader, and would repeat a rejected request on it.
func TestDrainRejectsNobodyBehindOneAddress(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		config := brokerConfig(t)
		config.NodeID, config.Transient, config.AdvertisedAddr = "added", true, b.addr
		other := serveBeside(t, b.embedded, b.bucket, config)
		until(t, "the broker is listed", func() bool { return len(b.brokers.List(t.Context())) == 2 })
		dialLine(t, b.addr).brokers()
		b.startDrain(t, other)
		until(t, "it has withdrawn", func() bool { return !b.InService() })
		l := dialWith(t, b.addr, "apache-kafka-java")
		require.NoError(t, l.errorOf(sequenced(0, 7, 0)))
		require.Zero(t, l.fetchBoth()[1].ErrorCode)
		require.NoError(t, l.errorOf(initRequest("tx")))
		require.NoError(t, l.errorOf(sequenced(0, -1, 0)))
		l.requireDisconnected()
	})
}

func TestLastBrokerDoesNotDrain(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		b.Drain(t.Context())
		require.True(t, b.InService())

		other, id := b.addBroker(t)
		done, _ := b.startDrain(t, other)
		_, err := b.embedded.FenceBroker(t.Context(), &ops.FenceBrokerRequest{BrokerID: id})
		require.NoError(t, err)
		<-done
	})
}

// librdkafka looks for a coordinator that has left only when one of its connections changes.
func TestLibrdkafkaIsDisconnectedWhenItSendsNoOffsets(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		addOffsets := func(software string) *transactor {
			l := dialLine(t, b.addr)
			l.ask(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"})
			p := l.initTransactor(software, firstProtocol)
			require.NoError(t, l.errorOf(p.addGroupRequest()))
			return p
		}
		java, prompt := addOffsets("apache-kafka-java"), addOffsets("confluent-kafka-go")
		require.NoError(t, prompt.errorOf(prompt.endRequest(false)))
		slow := addOffsets("confluent-kafka-python")
		slow.finish(true)
		slow = slow.on(dialWith(t, b.addr, "confluent-kafka-python"))
		require.NoError(t, slow.errorOf(slow.addGroupRequest()))
		stuck := addOffsets("librdkafka")
		require.NoError(t, stuck.errorOf(stuck.addRequest(0)))
		stuck.requireDisconnected()
		require.Len(t, java.brokers(), 1)
		require.Len(t, prompt.brokers(), 1)
		require.Len(t, slow.brokers(), 1, "its offsets have arrived since the last change")
	})
}
