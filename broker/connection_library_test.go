package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// The versions of the requests by which libraries are recognized.
const (
	kafkajsMetadata        = 6
	kafkajsProduce         = 7
	kafkajsFetch           = 11
	kafkajsFindCoordinator = 2
	kafkajsHeartbeat       = 3
	kafkajsOffsetCommit    = 5
	kafkajsTxnOffsetCommit = 1
	platformaticMetadata   = 12
	kafkaGoWriterMetadata  = 8
	kafkaGoFetch           = 10
	saramaKeepsOrder       = 8
)

// startAlone replaces the broker of a node by one with another control plane or bucket.
func startAlone(t *testing.T, node *countedBroker, plane ControlPlane, objects objectstore.Store) (b *Broker, addr string) {
	require.NoError(t, node.Close())
	config := brokerConfig(t)
	config.NodeID = "alone"
	config.InitialRebalanceDelay = 0
	b, err := New(plane, objects, config)
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	listener := simtime.Listen(t)
	go b.Serve(listener)
	until(t, "the broker is in service", b.InService)
	return b, listener.Addr().String()
}

// startLeavingPool returns a broker behind a load balancer, and a function that begins its drain. That drain disconnects nobody by itself.
func startLeavingPool(t *testing.T) (b *countedBroker, leave func()) {
	p := startPool(t, 2, func(_ int, c *Config) { c.DrainTime = time.Hour })
	b = &countedBroker{Broker: p.brokers[0], addr: p.direct[0]}
	return b, func() {
		b.skipDrainTo(0)
		b.withdraw()
	}
}

func TestDrainRedirectsTheConsumersOfKnownLibraries(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		fetch := func(l line, version int16) error {
			r := fetchFrom("t0", 0, 0, time.Millisecond)
			r.Version = version
			return l.errorOf(r)
		}
		require.Equal(t, kerr.NotLeaderForPartition, fetch(dialWith(t, b.addr, "sarama"), 11))
		require.Equal(t, kerr.NotLeaderForPartition, fetch(dialWith(t, b.addr, "kafka-python"), 11))
		require.Equal(t, kerr.NotLeaderForPartition, fetch(dialKafkaGo(t, b.addr), kafkaGoFetch))
		require.Equal(t, kerr.NotLeaderForPartition, fetch(dialLine(t, b.addr), kafkajsFetch))
		require.NoError(t, fetch(dialWith(t, b.addr, "unheard-of"), 11))
	})
}

func TestDrainServesAPlainProducerOfFranzGoToItsEnd(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		b.skipDrainTo(acceptProduceFraction)
		require.NoError(t, dialWith(t, b.addr, "kgo").errorOf(sequenced(0, -1, 0)))
		require.Equal(t, kerr.NotLeaderForPartition, dialWith(t, b.addr, "apache-kafka-java").errorOf(sequenced(0, -1, 0)))
	})
}

func TestDrainMovesSaramaByAHeartbeat(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		member := dialWith(t, b.addr, "sarama").joinAlone("g")
		other, _ := b.addBroker(t)
		b.startDrain(t, other)
		require.NoError(t, dialWith(t, b.addr, "sarama").errorOf(commitOf(member, 1)))
		require.Equal(t, kerr.NotCoordinator, dialWith(t, b.addr, "sarama").beat(member))
	})
}

func TestSaramaIsNotDismissedBehindALoadBalancer(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, leave := startLeavingPool(t)
		l := dialWith(t, b.addr, "sarama")
		member := l.joinAlone("g")
		leave()
		require.NoError(t, l.beat(member))
	})
}

func TestKafkaGoIsDismissedOnceTheBalancerHasNoticed(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, leave := startLeavingPool(t)
		l := dialKafkaGo(t, b.addr)
		member := l.joinAlone("g")
		leave()
		require.NoError(t, l.beat(member), "its next connection could lead back here")
		b.skipDrainTo(balancerNoticesAfter)
		require.Equal(t, kerr.NotCoordinator, l.beat(member))
	})
}

func TestDrainDoesNotDisconnectKafkaGo(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		metadata := &kmsg.MetadataRequest{Version: kafkaGoWriterMetadata}
		kafkaGo := dialKafkaGo(t, b.addr)
		other := dialWith(t, b.addr, "unheard-of")
		for _, l := range []line{kafkaGo, other} {
			require.NoError(t, l.errorOf(metadata))
			b.connectionOf(l).DisconnectIfHarmless() // as a drain does with the clients that it has kept
		}
		other.requireDisconnected()
		require.NoError(t, kafkaGo.errorOf(metadata))
	})
}

func TestARejoinOfKafkaGoIsFollowedFromAnyBroker(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		added, _ := b.addBroker(t)
		var groups []string
		for i := range 24 {
			groups = append(groups, fmt.Sprint("g", i))
		}
		member := dialKafkaGo(t, b.addr).joinAlone(b.groupFor(t, b.ID(), groups))
		join := &kmsg.JoinGroupRequest{Version: 2, Group: member.Group, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
		l := dialKafkaGo(t, added.RemoteAddr().String())
		require.Equal(t, kerr.NotCoordinator, l.errorOf(join), "a new member has no ID to lose")
		join.MemberID = member.MemberID
		require.NoError(t, l.errorOf(join))
	})
}

// unclaimedGroups is a control plane that cannot say who coordinates a group.
type unclaimedGroups struct{ *api.Embedded }

func (unclaimedGroups) ClaimGroups(context.Context, *ops.ClaimGroupsRequest, ...api.Option) (*ops.ClaimGroupsResponse, error) {
	return nil, errors.New("the control plane is unreachable")
}

func TestKafkajsAndKafkaGoAreToldTheLikelyCoordinator(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startCounted(t)
		b, addr := startAlone(t, node, unclaimedGroups{node.embedded}, node.bucket)
		find := func(l line, version int16) *kmsg.FindCoordinatorResponse {
			return l.ask(&kmsg.FindCoordinatorRequest{Version: version, CoordinatorKey: "g"}).(*kmsg.FindCoordinatorResponse)
		}
		kafkajs := find(dialLine(t, addr), kafkajsFindCoordinator)
		kafkaGo := find(dialKafkaGo(t, addr), 0)
		for _, response := range []*kmsg.FindCoordinatorResponse{kafkajs, kafkaGo} {
			require.Zero(t, response.ErrorCode)
			require.Equal(t, b.ID(), response.NodeID)
		}
		require.Equal(t, kerr.CoordinatorNotAvailable.Code, find(dialWith(t, addr, "apache-kafka-java"), 0).ErrorCode)
	})
}

func TestKafkajsRejoinsAfterACommitWithAnUnknownOutcome(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		for version, want := range map[int16]error{
			kafkajsOffsetCommit:     kerr.RebalanceInProgress,
			kafkajsOffsetCommit + 1: kerr.CoordinatorNotAvailable,
		} {
			node := startDrainable(t)
			plane := &slowOffsets{Embedded: node.embedded, release: make(chan struct{})}
			b, addr := startAlone(t, node, plane, node.bucket)
			l := dialLine(t, addr)
			commit := commitOf(l.joinAlone("g"), 1)
			commit.Version = version
			l.send(commit)
			until(t, "the commit is stored", func() bool { return plane.stored.Load() == 1 })
			b.groups.Leave()
			require.Equal(t, want, firstError(l.receive(commit)))
		}
	})
}

// stalledStore takes no object until it is released.
type stalledStore struct {
	objectstore.Store
	released chan struct{}
}

func (s stalledStore) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	select {
	case <-s.released:
		return s.Store.Put(ctx, key, body, size)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// watchedSocket notes that it has been read.
type watchedSocket struct{ wasRead atomic.Bool }

func (s *watchedSocket) Read([]byte) (int, error) {
	s.wasRead.Store(true)
	return 0, io.EOF
}

func TestFranzGoIsReadWhileTheWritePathIsBehind(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startDrainable(t)
		bucket := stalledStore{node.bucket, make(chan struct{})}
		b, addr := startAlone(t, node, node.embedded, bucket)
		var waiting sync.WaitGroup
		defer waiting.Wait()
		defer close(bucket.released)
		records := batchtest.Of(100_000, nil)
		holdBack := func(software string) *watchedSocket {
			conn := b.newConnectionAt(dialLine(t, addr).Conn, nil, ops.Listener{}, nil)
			conn.knownLibrary.Store(new(clientlib.Of(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software})))
			until(t, "the write path is behind", func() bool {
				batch := &write.Batch{Log: ops.LogRef{TopicID: store.TopicID{1}}, Records: records, Deadline: time.Now().Add(patience)}
				batch.Done = func(write.Result) {}
				b.writer.Add(&conn.sender, []*write.Batch{batch})
				return b.writer.IsBehindWith(&conn.sender)
			})
			socket := new(watchedSocket)
			waiting.Go(func() { conn.AwaitRoom(b.memory.NewReadAhead(socket), bucket.released) })
			return socket
		}
		java := holdBack("apache-kafka-java")
		until(t, "it is read", holdBack("kgo").wasRead.Load)
		require.False(t, java.wasRead.Load())
	})
}
