package broker

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// planeOf is the control plane of a test's broker. With CPNODE_TEST_REMOTE=1 these tests run over HTTP instead.
// Those that read the node's audit log or count its calls then fail.
func planeOf(t testing.TB, embedded *api.Embedded) ControlPlane {
	if os.Getenv("CPNODE_TEST_REMOTE") == "" {
		return embedded
	}
	l := simtime.Listen(t)
	server := api.NewServer(embedded, api.ServerConfig{})
	go server.ServeOwner(l)
	t.Cleanup(func() { server.Shutdown(t.Context()) })
	remote := connect(t, api.DefaultClientConfig("http://"+l.Addr().String()), api.RemoteConfig{})
	awaitReady(t, remote)
	return remote
}

// nodeConfig is a node on the test's network.
func nodeConfig(t testing.TB) raftnode.Config {
	c := raftnode.DefaultConfig()
	c.Surroundings.Listen, c.Surroundings.Dial = simtime.RaftNetwork(t)
	return c
}

// brokerConfig is a broker that reaches the others on the test's network.
func brokerConfig(t testing.TB) Config {
	c := DefaultConfig()
	hostnet.Set(&c, simtime.Network(t))
	return c
}

// kafkaClient is a client on the test's network.
func kafkaClient(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.Dialer(simtime.Dialer(t))}, options...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func connect(t testing.TB, client api.ClientConfig, config api.RemoteConfig) *api.Remote {
	hostnet.Set(&client, simtime.Network(t))
	c, err := api.NewClient(client)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	remote := api.NewRemote(c, config)
	t.Cleanup(remote.Close)
	return remote
}

func awaitReady(t testing.TB, remote *api.Remote) {
	until(t, "the remote is ready", func() bool { return remote.Ready() == nil })
}

func until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	require.Eventually(t, holds, patience, 5*time.Millisecond, what)
}

// planeNode is a node without a Kafka port.
type planeNode struct {
	*api.Embedded
	node     *raftnode.Node
	registry *prometheus.Registry
	addr     string
}

// planeNodes are a cluster, with the bucket of its brokers.
type planeNodes struct {
	nodes  []*planeNode
	bucket objectstore.Store
}

func startNodes(t testing.TB, n int, options ...func(*raftnode.Config)) *planeNodes {
	peers := make([]raftnode.Peer, n)
	for i := range peers {
		peers[i] = raftnode.Peer{ID: fmt.Sprint("n", i), Addr: simtime.FreeAddr(t)}
	}
	p := &planeNodes{bucket: objectstore.NewMemory(nil)}
	for i, self := range peers {
		c := nodeConfig(t)
		c.NodeID, c.RaftAddr, c.DataDir, c.Peers, c.Settings.InlineBytes = self.ID, self.Addr, t.TempDir(), peers, 64<<20
		if n > 1 { // a busy machine must not cause an election
			c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 2*time.Second, 2*time.Second, 2*time.Second
		}
		for _, set := range options {
			set(&c)
		}
		node, err := raftnode.Open(c)
		require.NoError(t, err)
		t.Cleanup(func() { node.Close() })
		l, registry := simtime.Listen(t), prometheus.NewRegistry()
		embedded := api.NewEmbedded(node, api.EmbeddedConfig{Registerer: registry, SuperUsers: "User:super", Rack: fmt.Sprint("zone", i)})
		server := api.NewServer(embedded, api.ServerConfig{})
		go server.Serve(l)
		t.Cleanup(func() { server.Shutdown(t.Context()) })
		p.nodes = append(p.nodes, &planeNode{embedded, node, registry, l.Addr().String()})
	}
	for _, n := range p.nodes {
		until(t, "the node is ready", func() bool { return n.node.Ready() == nil })
	}
	return p
}

func (p *planeNodes) leader() *planeNode {
	for _, n := range p.nodes {
		if n.node.Status().NodeID == p.nodes[0].node.LeaderID() {
			return n
		}
	}
	return p.nodes[0]
}

// metric sums the counters or gauges of a name whose labels have all the values.
func metric(t testing.TB, registry *prometheus.Registry, name string, values ...string) (sum int) {
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			matches := family.GetName() == name
			for _, value := range values {
				matches = matches && strings.Contains(m.String(), fmt.Sprintf("%q", value))
			}
			if matches {
				sum += int(m.GetCounter().GetValue() + m.GetGauge().GetValue())
			}
		}
	}
	return sum
}

func (p *planeNodes) addTopic(t testing.TB, name string, partitions int32) store.TopicID {
	id := newTopicID()
	_, err := p.nodes[0].CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: name, NumPartitions: partitions}}})
	require.NoError(t, err)
	return id
}

// brokerRows are the ids of all registrations in the leader's state.
func (p *planeNodes) brokerRows(t testing.TB) (ids []int32) {
	require.NoError(t, p.leader().node.ViewNow(func(tx *store.ReadTx) error {
		return tx.Brokers(func(id int32, _ *store.Broker) bool {
			ids = append(ids, id)
			return true
		})
	}))
	return ids
}

// cable carries the connections to a node, and can be pulled or plugged in elsewhere.
type cable struct {
	url string

	mu       sync.Mutex
	to       string // empty while it is pulled
	conns    []net.Conn
	received int64 // from nodes

	thawed chan struct{} // nothing comes from the node until it is closed; nil unless the cable was frozen
}

func newCable(t testing.TB, to string) *cable {
	l := simtime.Listen(t)
	c := &cable{url: "http://" + l.Addr().String(), to: to}
	t.Cleanup(func() { c.plug("") })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			c.carry(t, conn)
		}
	}()
	return c
}

func (c *cable) carry(t testing.TB, conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.to == "" {
		conn.Close()
		return
	}
	node, err := simtime.Dial(t, c.to)
	if err != nil {
		conn.Close()
		return
	}
	c.conns = append(c.conns, conn, node)
	go func() { io.Copy(node, conn); node.Close() }()
	go func() { io.Copy(conn, io.TeeReader(node, c)); conn.Close() }()
}

func (c *cable) Write(p []byte) (int, error) {
	c.mu.Lock()
	thawed := c.thawed
	c.mu.Unlock()
	if thawed != nil {
		<-thawed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.received += int64(len(p))
	return len(p), nil
}

// freeze holds back what the node sends until the result is called.
func (c *cable) freeze() (thaw func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	thawed := make(chan struct{})
	c.thawed = thawed
	return func() { close(thawed) }
}

func (c *cable) bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.received
}

// plug ends all connections, and leads new ones to an address, or nowhere.
func (c *cable) plug(to string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
	c.to, c.conns = to, nil
}

// remoteBroker is a broker without disks, with a cable to each node.
type remoteBroker struct {
	*Broker
	remote   *api.Remote
	registry *prometheus.Registry
	cables   []*cable
	addr     string
}

type remoteOption func(*api.ClientConfig, *Config)

func (p *planeNodes) startBroker(t testing.TB, name string, options ...remoteOption) *remoteBroker {
	b, client, config := &remoteBroker{registry: prometheus.NewRegistry()}, api.DefaultClientConfig(), brokerConfig(t)
	for _, n := range p.nodes {
		b.cables = append(b.cables, newCable(t, n.addr))
		client.Endpoints = append(client.Endpoints, b.cables[len(b.cables)-1].url)
	}
	client.RetryFor = time.Second
	config.NodeID, config.Transient, config.CommitInterval, config.InitialRebalanceDelay = name, true, time.Millisecond, 0
	for _, set := range options {
		set(&client, &config)
	}
	b.remote = connect(t, client, api.RemoteConfig{Registerer: b.registry, Rack: config.Rack})
	awaitReady(t, b.remote)
	config.ClusterID = b.remote.ClusterID()
	var err error
	b.Broker, err = New(b.remote, p.bucket, config)
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	l := simtime.Listen(t)
	go b.Serve(l)
	b.addr = l.Addr().String()
	until(t, "the broker is in service", b.brokers.InService)
	return b
}

func (b *remoteBroker) id() int32 {
	id, _ := b.brokers.Self()
	return id
}

func (b *remoteBroker) calls(t testing.TB, labels ...string) int {
	return metric(t, b.registry, "cpnode_remote_calls_total", labels...)
}

func (b *remoteBroker) cutOff() {
	for _, c := range b.cables {
		c.plug("")
	}
}

func (b *remoteBroker) reconnect(p *planeNodes) {
	for i, c := range b.cables {
		c.plug(p.nodes[i].addr)
	}
}

func (b *remoteBroker) client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	return kafkaClient(t, append([]kgo.Opt{kgo.SeedBrokers(b.addr), kgo.MetadataMinAge(50 * time.Millisecond)}, options...)...)
}

// fetchFrom asks for one partition without a fetch session.
func fetchFrom(topic string, partition int32, offset int64, wait time.Duration) *kmsg.FetchRequest {
	r, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	r.Version, r.MinBytes, r.MaxWaitMillis = 12, 1, int32(wait.Milliseconds())
	r.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return r
}
