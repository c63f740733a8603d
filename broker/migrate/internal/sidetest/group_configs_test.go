package sidetest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
)

func (s *side) setGroupConfig(id string, config map[string]string) {
	client, err := kafkaclient.Connect(s.t.Context(), kafkaclient.Config{Brokers: []string{s.addr}})
	require.NoError(s.t, err)
	defer client.Close()
	require.NoError(s.t, client.AlterGroupConfig(s.t.Context(), id, config, nil, false))
}

func TestGroupConfigsAreCopied(t *testing.T) {
	type config = map[string]string
	m := newMigration(t)
	m.source.join()
	m.source.setGroupConfig("billing",
		config{groupconfig.DeadLetterTopic.Name: "dlq.orders", groupconfig.ShareIsolationLevel.Name: "read_committed",
			groupconfig.ShareDeliveryLimit.Name: "3"})
	m.source.setGroupConfig("unrelated", config{groupconfig.ShareDeliveryLimit.Name: "3"})
	m.here.setGroupConfig("billing", config{groupconfig.ShareDeliveryLimit.Name: "4"})
	configsHere := func(c require.TestingT) []ops.GroupConfig {
		listed, err := m.ListGroupConfigs(m.ctx, &ops.ListGroupConfigsRequest{Limit: 10})
		require.NoError(c, err)
		return listed.Groups
	}

	plan, err := m.PlanMigration(m.ctx, &api.PlanMigrationRequest{Patterns: orders})
	require.NoError(t, err)
	want := config{groupconfig.DeadLetterTopic.Name: "dlq.orders", groupconfig.ShareIsolationLevel.Name: "read_committed"}
	require.Equal(t, want, plan.GroupConfigs[0].Config)
	require.Regexp(t, `also migrate dlq.orders\n.*none of the topics now: unrelated$`, strings.Join(plan.Checks, "\n"))
	require.Len(t, configsHere(t)[0].Config, 1, "a plan changes nothing")

	started, err := m.StartMigration(m.ctx, &api.StartMigrationRequest{Patterns: orders})
	require.NoError(t, err)
	require.Contains(t, strings.Join(started.Warnings, "\n"), `group billing, share.delivery.count.limit=3: the group keeps the value "4"`)
	want[groupconfig.ShareDeliveryLimit.Name] = "4"
	require.Equal(t, []ops.GroupConfig{{GroupID: "billing", Config: want}}, configsHere(t))

	m.source.setGroupConfig("billing", config{groupconfig.StreamsStandbyReplicas.Name: "1"})
	want[groupconfig.StreamsStandbyReplicas.Name] = "1"
	require.EventuallyWithT(t, func(c *assert.CollectT) { assert.Equal(c, want, configsHere(c)[0].Config) }, patience, tick)
}
