package broker

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// countedBroker is a broker with a node of its own, whose control plane counts what it is asked.
type countedBroker struct {
	*Broker
	node     *raftnode.Node
	embedded *api.Embedded
	registry *prometheus.Registry
	bucket   *countedStore
	addr     string
}

func startCounted(t testing.TB, options ...func(*raftnode.Config, *Config)) *countedBroker {
	c, config := nodeConfig(t), brokerConfig(t)
	c.NodeID, c.RaftAddr, c.DataDir = "n", "127.0.0.1:0", t.TempDir()
	config.NodeID, config.CommitInterval, config.InitialRebalanceDelay = "n", time.Millisecond, 0
	for _, set := range options {
		set(&c, &config)
	}
	node, err := raftnode.Open(c)
	require.NoError(t, err)
	t.Cleanup(func() { node.Close() })
	require.Eventually(t, func() bool { return node.Ready() == nil }, patience, time.Millisecond)
	b := &countedBroker{node: node, registry: prometheus.NewRegistry(), bucket: &countedStore{Store: objectstore.NewMemory(nil)}}
	b.embedded = api.NewEmbedded(node, api.EmbeddedConfig{Registerer: b.registry})
	b.Broker, err = New(planeOf(t, b.embedded), b.bucket, config)
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	l := simtime.Listen(t)
	go b.Serve(l)
	b.addr = l.Addr().String()
	dialLine(t, b.addr).ask(&kmsg.MetadataRequest{}) // waits for the broker's registration
	return b
}

// planeCalls counts the calls of the control plane so far, by "operation outcome".
func (b *countedBroker) planeCalls(t require.TestingT) map[string]int {
	families, err := b.registry.Gather()
	require.NoError(t, err)
	calls := map[string]int{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if n := int(m.GetCounter().GetValue()); family.GetName() == "cpnode_requests_total" && n > 0 {
				calls[m.GetLabel()[0].GetValue()+" "+m.GetLabel()[1].GetValue()] = n
			}
		}
	}
	return calls
}

// askCounting is the response to a request, and how many calls of the control plane it took.
func (b *countedBroker) askCounting(l line, r kmsg.Request) (response kmsg.Response, calls int) {
	before := b.planeCalls(l.t)
	response = l.ask(r)
	for name, n := range b.planeCalls(l.t) {
		if !strings.HasPrefix(name, "broker-heartbeat") {
			calls += n - before[name]
		}
	}
	return response, calls
}

// addTopics makes topics t0, t1 and so on, and waits until the broker has them.
func (b *countedBroker) addTopics(t testing.TB, topics int, partitions int32) (names []string) {
	r := &ops.CreateTopicsRequest{}
	for i := range topics {
		names = append(names, fmt.Sprint("t", i))
		r.Topics = append(r.Topics, ops.CreateTopic{TopicID: store.TopicID{byte(i + 1)}, TopicName: names[i], NumPartitions: partitions})
	}
	var done api.Info
	_, err := b.embedded.CreateTopics(t.Context(), r, api.Observe(&done))
	require.NoError(t, err)
	b.topics.Await(t.Context(), done)
	return names
}
