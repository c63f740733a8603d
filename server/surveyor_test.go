package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestLagOfAGroupThatNeverCommitted(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Kafka.InitialRebalanceDelay, c.Kafka.MaxMessageBytes = 0, 5000
		s := t.StartReadyNode(c)
		createTopic(t, s, "orders", 1, map[string]*string{"retention.ms": new("60000")})
		send(t, kafkaClient(t, s), "orders", "a", "b")
		protocols := map[string]kgo.Opt{"classic": kgo.Balancers(kgo.RangeBalancer()), "consumer": kgo.ServerSideBalancer()}
		for group, protocol := range protocols {
			kafkaClient(t, s, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), protocol)
			t.Eventually("the lag of "+group, func() bool {
				lag, err := s.Plane().GetGroupLag(t.Context(), &api.GetGroupLagRequest{GroupID: group, Limit: 10})
				return err == nil && len(lag.Partitions) == 1 && lag.Partitions[0].LagRecords == 2 && lag.Partitions[0].LagMs > 0
			})
		}

		configs := func(of console.Subject) []console.Config { return askConsole[[]console.Config](t, s, "configs", of) }
		require.Subset(t, configs(console.Subject{Topic: "orders"}), []console.Config{
			{Name: "retention.ms", Value: "60000", Source: "topic"}, {Name: "max.message.bytes", Value: "5000", Source: "broker"},
			{Name: "cleanup.policy", Value: "delete", Source: "default"},
		})
		require.Contains(t, configs(console.Subject{GroupID: new("consumer")}),
			console.Config{Name: "consumer.session.timeout.ms", Value: "45000", Source: "default"})
		require.Contains(t, configs(console.Subject{}), console.Config{Name: "message.max.bytes", Value: "5000", Source: "broker"})
		require.Empty(t, configs(console.Subject{Topic: "none"}))
	})
}
