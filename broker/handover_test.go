package broker

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
)

func TestAddedBrokerTakesAShareOfTheGroups(t *testing.T) {
	t.Parallel()
	b := startCounted(t)
	first, heartbeats := dialLine(t, b.addr), make([]*kmsg.HeartbeatRequest, 20)
	for i := range heartbeats {
		heartbeats[i] = first.joinAlone(fmt.Sprint("g", i))
	}
	added, id := b.addBroker(t)
	require.NoError(t, b.handOverGroups(t.Context()))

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
}
