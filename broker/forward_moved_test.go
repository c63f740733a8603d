package broker

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// dialKafkaGo begins a connection as segmentio/kafka-go does.
func dialKafkaGo(t *testing.T, addr string) line {
	l := dialLine(t, addr)
	require.NoError(t, l.errorOf(&kmsg.ApiVersionsRequest{}))
	return l
}

// commitOf commits an offset of t0 for the member that sends this heartbeat.
func commitOf(member *kmsg.HeartbeatRequest, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 2, Group: member.Group, Generation: member.Generation, MemberID: member.MemberID,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t0", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}}
}

func (l line) storedOffset(group string) int64 {
	response := l.ask(&kmsg.OffsetFetchRequest{Version: 1, Group: group,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t0", Partitions: []int32{0}}}}).(*kmsg.OffsetFetchResponse)
	require.NoError(l.t, firstError(response))
	return response.Topics[0].Partitions[0].Offset
}

// groupFor returns the ID of a group that belongs to a broker.
func (b *countedBroker) groupFor(t *testing.T, id int32, among []string) string {
	brokers := cluster.Leaders(b.brokers.List(t.Context()))
	i := slices.IndexFunc(among, func(group string) bool { return brokers.Coordinator(group).ID == id })
	require.GreaterOrEqual(t, i, 0)
	return among[i]
}

// commitUntil commits one offset after the other, and returns the last. Each must succeed.
func (l line) commitUntil(done <-chan struct{}, member *kmsg.HeartbeatRequest) int64 {
	for offset := int64(1); ; offset++ {
		isLast := false
		select {
		case <-done:
			isLast = true
		default:
		}
		require.NoError(l.t, l.errorOf(commitOf(member, offset)))
		if isLast {
			return offset
		}
		time.Sleep(time.Millisecond) // simulated time would stand still otherwise
	}
}

func TestHandoverFailsNoRequestOfAnUnknownLibrary(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		l := dialKafkaGo(t, b.addr)
		var groups []string
		members := map[string]*kmsg.HeartbeatRequest{}
		for i := range 24 {
			groups = append(groups, fmt.Sprint("g", i))
			members[groups[i]] = l.joinAlone(groups[i])
		}
		added, id := b.addBroker(t)
		member := members[b.groupFor(t, id, groups)]
		done := make(chan struct{})
		go func() {
			defer close(done)
			_ = b.balancer.HandOver(t.Context()) // the coordinator is checked below
		}()
		last := l.commitUntil(done, member)

		require.Equal(t, id, l.coordinatorOf(member.Group))
		require.Equal(t, last, added.storedOffset(member.Group))
		require.NoError(t, l.beat(member), "there is no rebalance")
		require.NoError(t, dialLine(t, b.addr).beat(member), "a client may reconnect")
		require.Equal(t, kerr.NotCoordinator, dialWith(t, b.addr, "kgo").beat(member), "this one moves at once")
	})
}

// A Reader of kafka-go drops the record that it cannot commit, and looks for its coordinator only after a failed heartbeat.
func TestDrainMovesKafkaGoByAHeartbeatAlone(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startDrainable(t)
		l := dialKafkaGo(t, b.addr)
		member := l.joinAlone("g")
		kafkajs := *member
		kafkajs.Version = kafkajsHeartbeat
		slow := dialLine(t, b.addr)
		require.NoError(t, slow.beat(&kafkajs))
		quiet := dialWith(t, b.addr, "kgo")
		other, _ := b.addBroker(t)
		require.NoError(t, l.errorOf(commitOf(member, 1)))
		b.startDrain(t, other)
		quiet.requireDisconnected()

		require.NoError(t, l.errorOf(commitOf(member, 2)))
		require.Equal(t, kerr.NotCoordinator, l.beat(member))
		require.NoError(t, l.errorOf(commitOf(member, 3)))
		require.EqualValues(t, 3, other.storedOffset("g"))
		require.Equal(t, kerr.NotCoordinator, slow.beat(&kafkajs))
		require.True(t, b.connectionOf(slow).needsOvertime())
	})
}

// The coordinator that a broker forwards to may leave too.
func TestForwardedGroupIsFollowedToItsNextCoordinator(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 3)
		id, _ := p.brokers[0].brokers.Self()
		l := dialKafkaGo(t, p.direct[1])
		brokers := cluster.Leaders(p.brokers[1].brokers.List(t.Context()))
		group := "g"
		for brokers.Coordinator(group).ID != id {
			group += "g"
		}
		member := l.joinAlone(group)
		done := make(chan struct{})
		go func() {
			defer close(done)
			p.brokers[0].withdraw()
		}()
		last := l.commitUntil(done, member)
		require.Equal(t, last, dialLine(t, p.direct[2]).storedOffset(group))
		require.NoError(t, l.beat(member))
	})
}

// The last broker at a shared address no longer counts as being behind a load balancer, while its requests are still on their way.
func TestLastBrokerFollowsTheGroupOfOneThatLeaves(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2)
		l := dialKafkaGo(t, p.direct[1])
		member := l.joinAlone(p.groupAt(t, 0))
		p.brokers[0].withdraw()
		until(t, "one broker is left", func() bool { return !p.brokers[1].brokers.HasOthers(t.Context()) })
		require.NoError(t, l.errorOf(commitOf(member, 1)), "the group is claimed without a FindCoordinator")
	})
}

// A broker whose view is late may name the wrong coordinator.
func TestOffsetsOfAKafkajsTransactionAreFollowedFromAnyBroker(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		dialLine(t, b.addr).joinAlone("g")
		added, _ := b.addBroker(t)
		offsets := &kmsg.TxnOffsetCommitRequest{Version: kafkajsTxnOffsetCommit, TransactionalID: "x", Group: "g", ProducerID: 1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t0", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}}
		require.Equal(t, kerr.InvalidProducerIDMapping, added.errorOf(offsets), "only the coordinator looks at the transaction")
	})
}

// kafkajs counts failed requests until it rejoins, so the disconnections of several rollouts would add up to a crash.
func TestKafkajsRejoinsBeforeItReturnsToTheBalancer(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 2, func(_ int, c *Config) { c.DrainTime = time.Hour })
		b := p.brokers[0]
		l := dialLine(t, p.direct[0])
		member := l.joinAlone("g")
		member.Version = kafkajsHeartbeat
		require.NoError(t, l.beat(member))
		b.drainBegan.Store(new(time.Now().Add(-b.config.DrainTime)))
		b.withdraw()

		require.NoError(t, l.errorOf(commitOf(member, 1)))
		require.Equal(t, kerr.NotCoordinator, l.beat(member))
		require.NoError(t, l.beat(member), "one that was sent before it has noticed")
		bystander := dialLine(t, p.direct[0]) // it shows that the pause was long enough for a disconnection
		bystander.brokers()
		bystander.requireDisconnected()
		require.NoError(t, l.errorOf(commitOf(member, 2)))
		require.NoError(t, l.errorOf(&kmsg.SyncGroupRequest{Group: member.Group, MemberID: member.MemberID, Generation: member.Generation}))
		require.NoError(t, l.beat(member))
		l.requireDisconnected()
	})
}

// slowOffsets stores each commit of offsets, and holds its response until it is released.
type slowOffsets struct {
	*api.Embedded
	stored  atomic.Int32
	release chan struct{}
}

func (p *slowOffsets) CommitOffsets(ctx context.Context, r *ops.CommitOffsetsRequest, o ...api.Option) (*ops.CommitOffsetsResponse, error) {
	response, err := p.Embedded.CommitOffsets(ctx, r, o...)
	p.stored.Add(1)
	select {
	case <-p.release:
	case <-ctx.Done():
	}
	return response, err
}

func TestStoredCommitNeverGetsNotCoordinator(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		node := startDrainable(t)
		plane := &slowOffsets{Embedded: node.embedded, release: make(chan struct{})}
		b, addr := startAlone(t, node, plane, node.bucket)
		l := dialWith(t, addr, "librdkafka")
		member := l.joinAlone("g")
		commit := commitOf(member, 1)

		l.send(commit)
		until(t, "the commit is stored", func() bool { return plane.stored.Load() == 1 })
		resigned := make(chan struct{})
		go func() {
			defer close(resigned)
			b.groups.Resign(t.Context())
			b.groups.Leave()
		}()
		until(t, "the broker takes no more requests", func() bool { return b.groups.Coordinates(t.Context(), "g") != 0 })
		plane.release <- struct{}{}
		require.NoError(t, firstError(l.receive(commit)), "a planned departure waits for the outcome")
		<-resigned

		self := b.brokers.List(t.Context())[0]
		b.groups.Serve(self.ID, self.Epoch)
		l.send(commit)
		until(t, "the commit is stored", func() bool { return plane.stored.Load() == 2 })
		b.groups.Leave()
		require.Equal(t, kerr.CoordinatorNotAvailable, firstError(l.receive(commit)), "a sudden one does not know it")
	})
}
