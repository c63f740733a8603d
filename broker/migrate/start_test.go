package migrate_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/brokertest"
	"github.com/cpnode/cpnode/ops"
)

func TestPlanAndStart(t *testing.T) {
	m := newMigration(t)
	m.source.create("taken", 1)
	m.here.create("taken", 1)
	m.source.join()

	m.source.setConfig(fence)
	require.ErrorContains(t, m.start("orders"), "fence of an earlier switch")
	m.source.setConfig(map[string]string{"flush.ms": "5", "retention.ms": "99999999"})
	require.ErrorContains(t, m.start("orders", "odrers"), `"odrers" matches no topic`)
	require.ErrorContains(t, m.start("*"), "topic taken already exists")
	require.ErrorContains(t, m.start(), "patterns: ")
	require.ErrorContains(t, m.requestSwitch(patience, "taken"), "is not being migrated")

	plan, err := m.PlanMigration(m.ctx, &api.PlanMigrationRequest{Patterns: []string{"*"}})
	require.NoError(t, err)
	require.Len(t, plan.Problems, 1)
	require.EqualValues(t, 2, plan.Topics[0].Records)
	require.Equal(t, []string{"flush.ms"}, plan.Topics[0].SkippedConfigs)
	require.Equal(t, []api.MigratingGroup{{GroupID: "billing", Members: 1, Topics: orders}}, plan.Groups)
	require.Empty(t, m.status().Topics)

	require.NoError(t, m.start("ord*"))
	first := m.describe()
	require.Equal(t, plan.Topics[0].Config, first.Config)
	require.Equal(t, "99999999", first.Config["retention.ms"])
	require.NoError(t, m.start("orders"))
	require.Equal(t, first.TopicID, m.describe().TopicID)
	require.ErrorContains(t, m.finish(), "is not switched")
}

func TestConfigsAndPartitionsFollow(t *testing.T) {
	m := copying(t)
	m.source.setConfig(map[string]string{"retention.bytes": "12345678"})
	_, err := m.source.CreatePartitions(m.ctx, 1, "orders")
	require.NoError(t, err)
	m.await("a partition is added", func(s topic) bool { return s.Partitions == 3 })
	require.Equal(t, "12345678", m.describe().Config["retention.bytes"])

	m.source.setConfig(original)
	m.switchOrders()
	require.NotContains(t, m.describe().Config, "retention.bytes")
}

func TestAnotherSourceStopsTheCopy(t *testing.T) {
	m := copying(t)
	other := newSide(t, brokertest.Start(t))
	other.create("orders", 2)
	m.pointAt(other)
	require.Equal(t, ops.StopSourceChanged, m.awaitPhase("stopped").StopCause)
	require.ErrorContains(t, m.requestSwitch(patience, "orders"), "the copy has stopped")

	m.pointAt(m.here)
	require.Eventually(t, func() bool {
		err := m.start("orders")
		return err != nil && strings.Contains(err.Error(), "leads to this cluster")
	}, patience, tick)

	m.pointAt(m.source)
	m.source.write("c")
	m.await("start resumes the copy", func(topic) bool { return m.start("orders") == nil && m.describe().Logs[0].HighWatermark == 3 })
}

func TestRecreatedTopicIsLeftAlone(t *testing.T) {
	m := copying(t)
	m.holdSwitch("orders")
	_, err := m.source.DeleteTopic(m.ctx, "orders")
	require.NoError(t, err)
	m.source.create("orders", 2)
	require.Contains(t, m.awaitPhase("stopped").Failure, "the copy of orders stopped")
	require.Empty(t, m.source.config())
	m.here.requireRecords("0 a", "1 b")

	require.NoError(t, m.revert(api.RevertMigrationRequest{}))
	m.awaitPhase("")
}
