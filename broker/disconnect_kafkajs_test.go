package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestASickBrokerServesTheFindCoordinatorOfANewKafkajsConnection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		pool := startPool(t, 2)
		sick := pool.brokers[0]
		until(t, "both are in service", func() bool { return len(sick.brokers.List(t.Context())) == 2 })
		sick.Withdraw(t.Context())
		socket := dialLine(t, pool.direct[1]).Conn
		conn := sick.newConnectionAt(socket, nil, ops.Listener{}, nil)
		require.False(t, conn.resetsNewConnection(&kmsg.SASLHandshakeRequest{}))
		require.False(t, conn.resetsNewConnection(&kmsg.FindCoordinatorRequest{}))
		require.True(t, conn.resetsNewConnection(&kmsg.JoinGroupRequest{}))
		for name, isReset := range map[string]bool{"kgo": false, "apache-kafka-java": true} {
			conn = sick.newConnectionAt(socket, nil, ops.Listener{}, nil)
			require.Equal(t, isReset, conn.resetsNewConnection(&kmsg.ApiVersionsRequest{ClientSoftwareName: name}), name)
		}
	})
}

func TestKafkajsIsNotSentToFindItsCoordinatorOnAClosingConnection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		pool := startPool(t, 2)
		b := &countedBroker{Broker: pool.brokers[0]}
		until(t, "both are in service", func() bool { return len(b.brokers.List(t.Context())) == 2 })
		l := dialLine(t, pool.direct[0])
		heartbeat := &kmsg.HeartbeatRequest{Version: kafkajsHeartbeat, Group: "g", MemberID: "gone"}
		l.ask(&kmsg.FindCoordinatorRequest{Version: kafkajsFindCoordinator, CoordinatorKey: "g"})
		require.NotZero(t, l.ask(heartbeat).(*kmsg.HeartbeatResponse).ErrorCode)
		conn := b.connectionOf(l)
		until(t, "the connection is idle", conn.IsIdle)
		conn.DisconnectAfterResponse()
		l.send(heartbeat)
		l.requireDisconnected()
	})
}

func TestASharedAddressStaysTheSameForKafkajsWhenOneBrokerIsLeft(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		pool := startPool(t, 2)
		last := pool.brokers[1]
		until(t, "both are in service", func() bool { return len(last.brokers.List(t.Context())) == 2 })
		l := dialLine(t, pool.direct[1])
		listed := func() []kmsg.MetadataResponseBroker {
			return l.ask(&kmsg.MetadataRequest{Version: kafkajsMetadata}).(*kmsg.MetadataResponse).Brokers
		}
		before := listed()
		pool.brokers[0].Withdraw(t.Context())
		until(t, "one is left", func() bool { return len(last.brokers.List(t.Context())) == 1 })
		require.Equal(t, before, listed())
	})
}

func TestADrainingBrokerMakesATransactionalKafkajsAskForMetadata(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		pool := startPool(t, 2, func(_ int, c *Config) { c.AdvertisedAddr, c.DrainTime = "", time.Hour })
		leaving, l := &countedBroker{Broker: pool.brokers[0]}, dialLine(t, pool.direct[0])
		find := &kmsg.FindCoordinatorRequest{
			Version: kafkajsFindCoordinator, CoordinatorKey: "tx", CoordinatorType: coordinatesTransactions,
		}
		coordinator := func() int32 { return l.ask(find).(*kmsg.FindCoordinatorResponse).NodeID }
		until(t, "both are in service", func() bool { return len(l.brokers()) == 2 })
		require.NotEqualValues(t, unlistedID, coordinator())
		leaving.drainBegan.Store(new(time.Now()))
		leaving.withdraw()
		require.EqualValues(t, unlistedID, coordinator())
		require.Equal(t, pool.brokers[1].ID(), coordinator())
	})
}
