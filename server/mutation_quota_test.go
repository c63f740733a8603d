package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// limitMutations gives each user a quota of one partition a second, and returns once the nodes enforce it.
func limitMutations(t *testbed.Bed, node *server.Server) {
	quota := &ops.AlterQuotaRequest{Entity: ops.QuotaEntity{DefaultUser: true}, ControllerMutationRate: "1"}
	_, err := node.Plane().AlterQuota(t.Context(), quota)
	require.NoError(t, err)
	time.Sleep(2 * time.Second)
}

func clientOf(t *testbed.Bed, node *server.Server) *api.Client {
	return t.API(api.DefaultClientConfig(testbed.URL(node)))
}

func TestTheListenersOfANodeShareOneMutationQuota(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		p := page{Bed: t, server: t.StartReadyNode(actionsConfig(t))}
		limitMutations(t, p.server)
		kafka := t.Kafka(p.server.Addresses().Kafka.Advertised, kgo.RequestRetries(0))
		_, err := kadm.NewClient(kafka).CreateTopic(t.Context(), 100, -1, nil, "first")
		require.NoError(t, err)
		p.fails("create-topic", fields{"name": "second", "partitions": 1}, `"retry_after_ms":8`)
		p.fails("alter-topic", fields{"name": "first", "partitions": 101}, "THROTTLING_QUOTA_EXCEEDED")
		p.fails("delete-topic", fields{"name": "first"}, "THROTTLING_QUOTA_EXCEEDED")
		deletion := &ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{p.topic("first").TopicID}}
		_, err = clientOf(t, p.server).DeleteTopics(t.Context(), deletion)
		require.True(t, ops.HasCode(err, ops.ThrottlingQuotaExceeded), err)

		time.Sleep(90 * time.Second)
		p.do("delete-topic", fields{"name": "first"}, "Topic first was deleted")
		_, err = kadm.NewClient(kafka).CreateTopic(t.Context(), 1, -1, nil, "second")
		require.ErrorIs(t, err, kerr.ThrottlingQuotaExceeded)
	})
}

func TestAPlanWaitsForTheMutationQuotaOnEachNode(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		config, peers := t.NodeConfig(), t.ThreePeers()
		var nodes []*server.Server
		for i := range peers {
			nodes = append(nodes, t.StartNode(t.MemberConfig(config, peers, i)))
		}
		t.AwaitReady(nodes...)
		limitMutations(t, nodes[0])
		waits := 0
		for n, node := range nodes {
			planner := &topicadmin.Planner{Plane: clientOf(t, node), OnThrottle: func(time.Duration) { waits++ }}
			var changes []*topicadmin.Change
			for i := range 3 {
				change, err := planner.PlanCreate(t.Context(), topicadmin.Request{Name: fmt.Sprintf("t%d-%d", n, i), Partitions: 15})
				require.NoError(t, err)
				changes = append(changes, change)
			}
			require.NoError(t, planner.Apply(t.Context(), changes...))
		}
		require.Equal(t, 8, waits, "each topic but the first waits, whichever node gets the request")
	})
}
