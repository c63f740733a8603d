package testbed

import (
	"log/slog"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const anyPort = "127.0.0.1:0"

// NodeConfig returns the configuration of a single node with HTTP and Kafka listeners, and a directory as its object store.
// Derive every configuration from it, since it selects the bed's network.
func (b *Bed) NodeConfig() server.Config {
	c := server.DefaultConfig()
	c.Node.NodeID = "a"
	c.Node.DataDir = b.TempDir()
	c.Node.RaftAddr = anyPort
	c.HTTPAddr = anyPort
	c.KafkaAddr = anyPort
	c.Logger = slog.New(slog.DiscardHandler)
	c.ObjectStore = objectstore.Config{Type: objectstore.TypeDirectory, Directory: b.TempDir()}
	c.Kafka.AutoCreateTopics = true
	c.Kafka.CommitInterval = time.Millisecond

	hostnet.Set(&c, b.network)
	c.Node.Surroundings.Listen, c.Node.Surroundings.Dial = simtime.RaftNetwork(b)
	if !hostnet.IsSimulated(b.network) {
		outlastStalls(&c.Node)
	}
	return c
}

// realElectionTimeout is a compromise, since a cluster takes that long to elect its first leader.
const realElectionTimeout = 2 * time.Second

// outlastStalls keeps a busy machine from failing the requests of a node on real time.
func outlastStalls(c *raftnode.Config) {
	c.OutcomeTimeout = realPatience
	c.ReadTimeout = realPatience
	c.LeaderSlowDisk = 0
	c.HeartbeatTimeout = realElectionTimeout
	c.ElectionTimeout = realElectionTimeout
	c.LeaderLeaseTimeout = realElectionTimeout
}

// ThreePeers returns the nodes a, b and c, at new addresses.
func (b *Bed) ThreePeers() []raftnode.Peer {
	return []raftnode.Peer{{ID: "a", Addr: b.FreeAddr()}, {ID: "b", Addr: b.FreeAddr()}, {ID: "c", Addr: b.FreeAddr()}}
}

// MemberConfig returns c for one of the peers, with an empty data directory.
func (b *Bed) MemberConfig(c server.Config, peers []raftnode.Peer, index int) server.Config {
	c.Node.NodeID = peers[index].ID
	c.Node.RaftAddr = peers[index].Addr
	c.Node.Peers = peers
	c.Node.DataDir = b.TempDir()
	return c
}

// BrokerConfig returns the configuration of a broker without disks that has the settings c, and joins the cluster of a node.
func (b *Bed) BrokerConfig(c server.Config, node *server.Server) server.BrokerConfig {
	return server.BrokerConfig{Config: c, ControlPlane: api.DefaultClientConfig(URL(node))}
}

// URL returns the address of a node's HTTP API, with its scheme.
func URL(node *server.Server) string { return "http://" + node.Addresses().HTTP.Advertised }

// StartNode starts a node, and does not wait for it.
func (b *Bed) StartNode(c server.Config) *server.Server {
	b.Helper()
	node, err := server.Start(b.Context(), c)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, node.Close()) })
	return node
}

// StartReadyNode starts a node, and waits until it is ready.
func (b *Bed) StartReadyNode(c server.Config) *server.Server {
	b.Helper()
	node := b.StartNode(c)
	b.AwaitReady(node)
	return node
}

// AwaitReady waits until each node has been ready.
func (b *Bed) AwaitReady(nodes ...*server.Server) {
	b.Helper()
	for _, node := range nodes {
		require.NoError(b, node.WaitReady(b.Context()))
	}
}

// StartBroker starts a broker without disks, and does not wait for it.
func (b *Bed) StartBroker(c server.BrokerConfig) *server.Broker {
	b.Helper()
	broker, err := server.StartBroker(b.Context(), c)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, broker.Close()) })
	return broker
}

// StartReadyBroker starts a broker without disks, and waits until it is ready.
func (b *Bed) StartReadyBroker(c server.BrokerConfig) *server.Broker {
	b.Helper()
	broker := b.StartBroker(c)
	require.NoError(b, broker.WaitReady(b.Context()))
	return broker
}
