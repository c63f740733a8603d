package ops_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// registersNode registers the broker of a node and wants a number and an epoch.
func registersNode(node, incarnation string, id, epoch int) step {
	s := step{"register-node-broker", fmt.Sprintf(`{"node_id": %q, "incarnation_id": %q, "rack": "r", "endpoints": ["%s:9092"]}`, node, incarnation, node), "", 1}
	return s.wants(fmt.Sprintf(`{"error": "NONE", "broker_id": %d, "broker_epoch": %d}`, id, epoch))
}

func TestRegisterNodeBroker(t *testing.T) {
	n := play(t, ops.DefaultSettings(),
		registersNode("a", "x", 1_000_001, 1),
		registersNode("a", "x", 1_000_001, 1).logs(0),
		registersNode("a", "y", 1_000_001, 2), // no session yet
		registersNode("b", "x", 1_000_002, 3),
		heartbeats(1_000_001, 2),
		registersNode("a", "y", 1_000_001, 2).logs(0),
		registersNode("a", "z", 1_000_001, 4), // the one before was killed
		heartbeats(1_000_001, 2).wants(`{"error": "STALE_BROKER_EPOCH", "fenced": true, "session_ms": -1}`).logs(0),
		registers(2_000_000, "program", true),
		registersNode("c", "x", 2_000_001, 6), // above every id that was registered
		registers(1_000_001, "program", true).wants(`{"error": "INVALID_REQUEST", "broker_epoch": -1,
			"message": "broker_id: 1000001 belongs to a control plane node; register with another ID"}`).logs(0),
		registers(math.MaxInt32, "program", true),
		registersNode("d", "x", 1_000_003, 8), // the first free one
		registersNode("d", "y", 1_000_003, 9),
	)
	require.Equal(t, store.Broker{Epoch: 4, IncarnationID: "z", Rack: "r", Endpoints: []string{"a:9092"}, Fenced: true, NodeID: "a"}, n.broker(1_000_001))
	for _, request := range []string{`{"node_id": "", "incarnation_id": "x", "endpoints": []}`, `{"node_id": "a", "incarnation_id": "", "endpoints": []}`} {
		_, code := n.do("register-node-broker", startMs, []byte(request))
		require.Equal(t, ops.InvalidRequest, code)
	}
}

// The broker of a node is in no registration, election or advertised replicas, also where a
// program had named its number before the node had it.
func TestNodeBrokersKeepNoReplicas(t *testing.T) {
	n := play(t, ops.DefaultSettings(), append(liveBrokers(1),
		partitions(1, "1000001, 1", "", `"diskless": true`),
		registersNode("a", "x", 1_000_001, 2), heartbeats(1_000_001, 2),
		step{"register-partitions", `{"topic_id": "@b", "topic_name": "b", "partitions": [{"partition": 0, "replicas": [1, 1000001]}]}`,
			`{"error": "INVALID_REQUEST", "message": "partition 0: broker 1000001 is node a of the control plane, which keeps no replicas"}`, 0},
	)...)
	n.is(0, ops.StateBornDiskless, 1, 0, 0, 1)
	require.Equal(t, []int32{1}, n.stands(0).AdvertisedReplicas)
	n.later(fences(1), elects(0, "unclean").refused(ops.EligibleLeadersNotAvailable))
	n.is(0, ops.StateBornDiskless, -1, 1, 1, 1)
	require.Empty(t, n.stands(0).AdvertisedReplicas)
	n.later(fences(1_000_001), unfences(1_000_001), unfences(1))
	n.is(0, ops.StateBornDiskless, 1, 2, 2, 1)
}

// The address for TLS joins a registration without ending its session.
func TestTLSEndpointOfNodeBroker(t *testing.T) {
	n := play(t, ops.DefaultSettings(), registersNode("a", "x", 1_000_001, 1), heartbeats(1_000_001, 1))
	const request = `{"node_id": "a", "incarnation_id": "x", "rack": "r", "endpoints": ["a:9092"], "tls_endpoint": "a:9093"}`
	n.level(ops.AccessLevel)
	adds := step{"register-node-broker", request, `{"error": "NONE", "broker_id": 1000001, "broker_epoch": 1}`, 1}
	n.later(adds, adds.logs(0), registersNode("a", "x", 1_000_001, 1).logs(0))
	require.Equal(t, store.Broker{Epoch: 1, IncarnationID: "x", Rack: "r", Endpoints: []string{"a:9092"}, NodeID: "a", TLSEndpoint: "a:9093"}, n.broker(1_000_001))
	n.later(registersNode("a", "y", 1_000_001, 2))
	require.Empty(t, n.broker(1_000_001).TLSEndpoint)
}

func TestRegisterTransientBroker(t *testing.T) {
	joins := func(incarnation, address string, restarted bool, epoch int) step {
		request := fmt.Sprintf(`{"node_id": "a", "incarnation_id": %q, "endpoints": [%q], "transient": true, "restarted": %t}`, incarnation, address, restarted)
		return step{"register-node-broker", request, fmt.Sprintf(`{"error": "NONE", "broker_id": %d, "broker_epoch": %d}`, 2_000_000+epoch, epoch), 1}
	}
	gone := func(epoch int) step {
		return heartbeats(2_000_000+epoch, epoch).wants(`{"error": "BROKER_ID_NOT_REGISTERED", "fenced": true, "session_ms": -1}`).logs(0)
	}
	n := newNode(t, ops.DefaultSettings())
	n.level(ops.TransientLevel)
	n.play(startMs,
		joins("x", "h:1", true, 1),
		joins("x", "h:1", true, 1).logs(0),
		heartbeats(2_000_001, 1).logs(0),
		registersNode("a", "x", 1_000_001, 2), // neither its name nor its number counts for a node
		joins("y", "h:2", true, 3),
		joins("z", "h:1", false, 4),
		heartbeats(2_000_001, 1).logs(0),
		joins("w", "h:2", true, 5),
		gone(3),
		fences(2_000_001),
		gone(1),
		registers(2_000_007, "program", true),
		joins("x", "h:1", false, 8), // its id is new, and one that is taken is passed over
	)
	require.True(t, n.broker(2_000_004).Transient)
	_, code := n.do("register-node-broker", startMs, []byte(`{"node_id": "a", "incarnation_id": "x", "endpoints": [], "restarted": true}`))
	require.Equal(t, ops.InvalidRequest, code)
}

func TestFencingRetiresTheEpochOfANodeBroker(t *testing.T) {
	fencesEpoch := func(epoch int, want string) step {
		request := fmt.Sprintf(`{"broker_id": 1000001, "broker_epoch": %d, "crashed": true}`, epoch)
		return step{"fence-broker", request, fmt.Sprintf(`{"error": %q}`, want), 1}
	}
	n := newNode(t, ops.DefaultSettings())
	n.level(ops.FastFencingLevel)
	n.play(startMs,
		registersNode("a", "x", 1_000_001, 1), heartbeats(1_000_001, 1),
		fencesEpoch(1, "NONE"),
		heartbeats(1_000_001, 1).wants(`{"error": "STALE_BROKER_EPOCH", "fenced": true, "session_ms": -1}`).logs(0),
		registersNode("a", "x", 1_000_001, 2).logs(0), heartbeats(1_000_001, 2),
		fencesEpoch(1, "STALE_BROKER_EPOCH").logs(0),
		step{"fence-broker", `{"broker_id": 1000001, "crashed": true}`, "INVALID_REQUEST", 0},
	)
	require.False(t, n.broker(1_000_001).Fenced, "a late request spares the next epoch")
}
