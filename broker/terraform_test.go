package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/test/framework/simtime"
)

// declared is what Terraform's Kafka provider compares with a topic's declaration. Any difference makes it plan a change.
type declared struct {
	partitions, replicas int
	config               map[string]string
}

// refresh reads a topic with the provider's requests. It takes every config for the topic's own that has no broker's default as its source.
func (l line) refresh(topic string) declared {
	shown := l.partitionsOf(topic)
	state := declared{partitions: len(shown), replicas: len(shown[0].Replicas), config: map[string]string{}}
	for _, partition := range shown {
		require.Len(l.t, partition.Replicas, state.replicas)
	}
	resources := []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}
	response := l.ask(&kmsg.DescribeConfigsRequest{Version: 2, Resources: resources}).(*kmsg.DescribeConfigsResponse)
	require.Empty(l.t, codesIn(response))
	for _, entry := range response.Resources[0].Configs {
		switch entry.Source {
		case kmsg.ConfigSourceDefaultConfig, kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		default:
			state.config[entry.Name] = *entry.Value
		}
	}
	return state
}

func TestTerraformFindsWhatItDeclared(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 3, ownAddress)
		l := dialLine(t, p.direct[0])
		// The first has no effect, and the second has its default value.
		config := map[string]string{"min.insync.replicas": "2", "cleanup.policy": "delete", "retention.ms": "604800000"}
		topic := newTopic{Topic: "u", NumPartitions: 3, ReplicationFactor: 2}
		for name, value := range config {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
		require.NoError(t, l.create(3, false, topic)[0])
		require.Equal(t, declared{3, 2, config}, l.refresh("u"))

		require.NoError(t, l.replace("u", false, "retention.ms", "1000000"))
		more := []kmsg.CreatePartitionsRequestTopic{{Topic: "u", Count: 5}}
		require.NoError(t, l.errorOf(&kmsg.CreatePartitionsRequest{Version: 1, Topics: more}))
		want := declared{5, 2, map[string]string{"retention.ms": "1000000"}}
		require.Equal(t, want, l.refresh("u"))

		require.Equal(t, kerr.InvalidReplicaAssignment, l.reassign("u", 0, p.ids()...), "another replication factor")
		require.Equal(t, want, l.refresh("u"))
	})
}

func TestTerraformFindsNoDriftWhileANodeIsAway(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 3, ownAddress, func(_ int, c *Config) { c.Transient = false })
		ids := p.ids()
		l := dialLine(t, p.direct[0])
		require.NoError(t, l.create(3, false, newTopic{Topic: "u", NumPartitions: 3, ReplicationFactor: 3})[0])
		require.NoError(t, l.reassign("u", 0, ids[2], ids[1], ids[0]))

		require.NoError(t, p.brokers[2].Close())
		until(t, "the broker has left", func() bool { return len(l.brokers()) == 2 })
		require.Equal(t, declared{3, 3, map[string]string{}}, l.refresh("u"))
		for _, shown := range l.partitionsOf("u") {
			require.Equal(t, shown.Leader, shown.Replicas[0])
			require.Equal(t, ids[2], shown.Replicas[2])
		}
		require.Len(t, l.partitionsOf("t0")[0].Replicas, 2, "t0 asked for no replication factor")
		require.Equal(t, kerr.InvalidReplicaAssignment, l.reassign("u", 0, ids[:2]...), "Metadata would not show this list")
	})
}
