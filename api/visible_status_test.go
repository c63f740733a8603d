package api

import (
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestStatusNamesNoHiddenTopic(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		operator := s.addUser(t, "operator", access.Describe.Cluster())
		_, err := s.embedded.CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
			{TopicID: store.TopicID{1}, TopicName: "bank.loans", NumPartitions: 1, Config: map[string]string{"table.enable": "true"}},
		}})
		require.NoError(t, err)
		_, err = s.embedded.CreateAcls(t.Context(), &ops.CreateAclsRequest{ACLs: []ops.ACL{{
			ResourceType: ops.ResourceTopic, ResourceName: "bank.", PatternType: ops.PatternPrefixed,
			Principal: "User:operator", Host: ops.Wildcard, Operation: string(access.Describe), Permission: ops.Deny,
		}}})
		require.NoError(t, err)
		peer := access.Peer{Port: access.PortHTTP, Host: netip.MustParseAddr("127.0.0.1"), Private: true}
		user, err := s.embedded.guard.Password(t.Context(), peer, "operator", "operator")
		require.NoError(t, err)

		lost := []Damage{
			{ObjectKey: "data/1", Records: []RecordRange{{TopicName: "bank.loans"}, {TopicName: "shop.orders"}}},
			{ObjectKey: "cpnode-archive/tables/bank_loans-1/data/1.parquet", Table: "bank_loans"},
		}
		status := ClusterStatusResponse{
			Complete: true, Objects: ObjectsStatus{Lost: lost, Repairs: []ObjectRepair{{Damage: lost[0]}}}, Scrub: ScrubStatus{First: lost},
			HeldBack:       []ops.HeldBackProducer{{Topic: "bank.loans"}},
			BrokerProblems: []BrokerProblem{{Name: "b1", Detail: "cannot write the table bank_loans"}},
		}
		require.NoError(t, s.embedded.restrictClusterStatus(t.Context(), s.embedded.visibilityOf(user), &status))
		shown, err := json.Marshal([]any{status, status.Findings()})
		require.NoError(t, err)
		require.NotContains(t, string(shown), "bank")
		require.Contains(t, status.Findings()[0].Cause, "shop.orders")
		require.Len(t, lost[0].Records, 2, "the leader's own list is unchanged")

		lostObjects := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "lost_object_info"}, []string{"affected"})
		lostObjects.WithLabelValues(lost[0].Affected()).Set(1)
		registry := prometheus.NewRegistry()
		registry.MustRegister(lostObjects)
		families, err := visibleMetrics(registry, s.embedded.guard, user).Gather()
		require.NoError(t, err)
		require.Empty(t, families)

		_, err = operator.ClusterStatus(t.Context(), &ClusterStatusRequest{})
		require.NoError(t, err)
	})
}
