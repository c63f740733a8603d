package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestAddedBrokerTakesAShareOfTheGroups(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		first, heartbeats := dialWith(t, b.addr, "librdkafka"), make([]*kmsg.HeartbeatRequest, 20)
		for i := range heartbeats {
			heartbeats[i] = first.joinAlone(fmt.Sprint("g", i))
		}
		added, id := b.addBroker(t)
		require.NoError(t, b.balancer.HandOver(t.Context()))

		moved := 0
		for _, r := range heartbeats {
			want := cluster.Leaders(b.brokers.List(t.Context())).Coordinator(r.Group).ID
			until(t, "the group has the coordinator that a new one would get", func() bool { return first.coordinatorOf(r.Group) == want })
			coordinator, other := first, added
			if want == id {
				coordinator, other, moved = added, first, moved+1
			}
			require.NoError(t, coordinator.beat(r), "there is no rebalance")
			require.Equal(t, kerr.NotCoordinator, other.beat(r))
		}
		require.InDelta(t, 10, moved, 7)
	})
}

func TestNoGroupIsHandedToABrokerThatCannotBeReachedBehindOneAddress(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 1)
		first := dialWith(t, p.direct[0], "librdkafka")
		heartbeats := make([]*kmsg.HeartbeatRequest, 20)
		for i := range heartbeats {
			heartbeats[i] = first.joinAlone(fmt.Sprint("g", i))
		}
		config := p.brokers[0].config
		config.NodeID = "unreachable"
		closed := simtime.Listen(t)
		config.PeerAddr = closed.Addr().String()
		require.NoError(t, closed.Close())
		added, err := New(p.plane, p.objects, config)
		require.NoError(t, err)
		t.Cleanup(func() { added.Close() })
		go added.Serve(simtime.Listen(t))
		until(t, "the broker is known", func() bool { return p.brokers[0].brokers.HasOthers(t.Context()) })

		require.NoError(t, p.brokers[0].balancer.HandOver(t.Context()))
		for _, r := range heartbeats {
			require.NoError(t, first.beat(r))
		}
		require.ErrorContains(t, p.brokers[0].UnreachablePeer(), config.PeerAddr)
	})
}

func TestDeadMembersOfAGroupThatWasHandedOverExpire(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MinSessionTimeout = time.Second })
		first := dialLine(t, b.addr)
		for i := range 20 {
			joined := first.ask(&kmsg.JoinGroupRequest{Version: 2, Group: fmt.Sprint("g", i), SessionTimeoutMillis: 4000,
				RebalanceTimeoutMillis: 600_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
			}).(*kmsg.JoinGroupResponse)
			require.NoError(t, first.errorOf(&kmsg.SyncGroupRequest{
				Group: fmt.Sprint("g", i), Generation: joined.Generation, MemberID: joined.MemberID,
			}))
		}
		added, _ := b.addBroker(t)
		require.NoError(t, b.balancer.HandOver(t.Context()))
		listed := func(state string) int { // unlike other requests, this one loads no group
			return len(added.ask(&kmsg.ListGroupsRequest{Version: 4, StatesFilter: []string{state}}).(*kmsg.ListGroupsResponse).Groups)
		}
		until(t, "the sessions have ended", func() bool { return listed("Stable") == 0 && listed("Empty") > 0 })
	})
}
