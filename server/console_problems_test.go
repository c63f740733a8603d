package server_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestWebUIShowsRejectionsAndThrottlingOfAllBrokers(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		node := t.StartReadyNode(c)
		b := t.StartReadyBroker(t.BrokerConfig(c, node))
		_, err := node.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
			{TopicID: store.TopicID{1}, TopicName: "orders", NumPartitions: 1},
			{TopicID: store.TopicID{2}, TopicName: "secret", NumPartitions: 1, Config: map[string]string{"cleanup.policy": "compact"}},
		}})
		require.NoError(t, err)
		allow(t, node, "team", access.Write.Topic("orders"))
		allow(t, node, "other", access.Write.Topic("secret"))
		allow(t, node, "operator", access.Describe.Cluster())
		slow := quotaEntity{{Type: "user", Name: new("other")}}
		require.Zero(t, alterQuota(t, dial(t, node.Addresses().Kafka.Listen), slow, quotaOp{Key: "producer_byte_rate", Value: 1}))
		loggedIn := func(user, addr string) *kgo.Client {
			client := t.Kafka(addr, kgo.SASL(scram.Auth{User: user, Pass: user}.AsSha512Mechanism()), kgo.DisableIdempotentWrite())
			t.Eventually("the broker knows the user", func() bool { return client.Ping(t.Context()) == nil })
			return client
		}
		for _, addr := range []string{node.Addresses().Kafka.Listen, b.Addresses().Kafka.Listen} {
			withoutRecords := &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "orders", TopicID: store.TopicID{1}, Partitions: make([]kmsg.ProduceRequestTopicPartition, 1)},
				{Topic: "secret", TopicID: store.TopicID{2}, Partitions: make([]kmsg.ProduceRequestTopicPartition, 1)},
			}}
			_, err = withoutRecords.RequestWith(t.Context(), loggedIn("team", addr).SeedBrokers()[0])
			require.NoError(t, err)
		}
		problemsOf := func(user string) console.ClientProblems {
			return readAs[console.ClientProblems](page{t, node, user}, "client-problems", fields{})
		}
		ofTeam := console.Rejection{Topic: "orders", Reason: "invalid", Batches: 2}
		t.Eventually("both brokers have reported", func() bool { return slices.Contains(problemsOf("team").Rejected, ofTeam) })
		keyless := loggedIn("other", b.Addresses().Kafka.Listen).ProduceSync(t.Context(), &kgo.Record{Topic: "secret"})
		require.ErrorIs(t, keyless.FirstErr(), kerr.InvalidRecord)
		t.Eventually("the throttling is reported", func() bool { return len(problemsOf("other").Throttled) == 1 })

		require.Equal(t, console.ClientProblems{Rejected: []console.Rejection{ofTeam}, RecentStart: true}, problemsOf("team"))
		all := problemsOf("operator")
		require.ElementsMatch(t, []console.Rejection{
			ofTeam, {Reason: "unauthorized", Batches: 2}, {Topic: "secret", Reason: "missing_key", Batches: 1},
		}, all.Rejected)
		require.Equal(t, "other Produce", all.Throttled[0].User+" "+all.Throttled[0].Request)
		require.NotContains(t, page{t, node, "operator"}.read("cluster", fields{}, http.StatusOK), "secret")
	})
}
