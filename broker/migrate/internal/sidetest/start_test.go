package sidetest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/brokertest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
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

func TestADeclarativeToolKeepsTheSourcesDefaults(t *testing.T) {
	const size = "max.message.bytes"
	m := copying(t)
	m.source.setConfig(map[string]string{"compression.type": "lz4"})
	plan, err := m.PlanMigration(m.ctx, &api.PlanMigrationRequest{Patterns: orders})
	require.NoError(t, err)
	require.Contains(t, plan.Topics[0].InheritedConfigs, size)
	require.Empty(t, plan.Checks, "the source serves no old clients")

	m.switchOrders()
	require.Equal(t, map[string]string{"compression.type": "lz4"}, m.here.config())
	m.here.setConfig(map[string]string{size: "77777"})
	m.here.setConfig(nil)
	require.Empty(t, m.here.config())
	require.Eventually(t, func() bool { return m.describe().Config[size] == plan.Topics[0].Config[size] }, patience, tick)
}

func TestPlanFindsSchemaValidationWithoutSchemas(t *testing.T) {
	m := newMigration(t)
	m.source.setConfig(map[string]string{"confluent.key.schema.validation": "true"})
	plan, err := m.PlanMigration(m.ctx, &api.PlanMigrationRequest{Patterns: orders})
	require.NoError(t, err)
	require.Len(t, plan.Problems, 1)
	require.Contains(t, plan.Problems[0], "migrate _schemas too")

	m.source.create("_schemas", 1)
	plan, err = m.PlanMigration(m.ctx, &api.PlanMigrationRequest{Patterns: []string{"orders", "_schemas"}})
	require.NoError(t, err)
	require.Empty(t, plan.Problems)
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

	require.ErrorContains(t, m.revert(api.RevertMigrationRequest{}), "only copy")
	require.NoError(t, m.revert(api.RevertMigrationRequest{AcceptLoss: true}))
	m.awaitPhase("")
}

func TestTooManyPartitionsStartNothing(t *testing.T) {
	m := newMigration(t, func(c *server.Config) { c.Node.Settings.Limits.Partitions = 2 })
	m.source.create("wide", 3)
	require.ErrorContains(t, m.start("*"), "topic wide has 3 partitions, and the limit is 2")
	require.Empty(t, m.status().Topics)
}

func TestPlanListsTheOtherTopicsOfAGroup(t *testing.T) {
	m := newMigration(t)
	m.source.create("payments", 1)
	offsets := kadm.OffsetsList{{Topic: "orders", LeaderEpoch: -1}, {Topic: "payments", LeaderEpoch: -1}}
	require.NoError(t, m.source.CommitAllOffsets(m.ctx, "billing", offsets.Offsets()))
	plan, err := m.PlanMigration(m.ctx, &api.PlanMigrationRequest{Patterns: orders})
	require.NoError(t, err)
	require.Equal(t, []api.MigratingGroup{{GroupID: "billing", Topics: orders, OtherTopics: []string{"payments"}}}, plan.Groups)
}

func TestUnsealedCopyRejectsOperations(t *testing.T) {
	m := copying(t)
	id := m.describe().TopicID
	_, err := m.TrashTopics(m.ctx, &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{id}})
	require.True(t, ops.HasCode(err, ops.InvalidRequest), err)
	grown, err := m.CreateTopics(m.ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: id, TopicName: "orders", NumPartitions: 3},
	}})
	require.NoError(t, err)
	require.Equal(t, ops.InvalidRequest, grown.Topics[0].Error)
	deleted, err := m.DeleteRecords(m.ctx, &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: id, Offset: 1}}})
	require.NoError(t, err)
	require.Equal(t, ops.InvalidRequest, deleted.Responses[0].Error)
}

func TestBrokerWithoutTheSourceFileIsReported(t *testing.T) {
	m := copying(t, func(c *server.Config) { c.HTTPAddr = freeAddr(t) })
	c := server.DefaultBrokerConfig("http://" + m.config.HTTPAddr)
	c.KafkaAddr, c.Objects, c.Logger, c.Kafka.NodeID = freeAddr(t), m.config.Objects, m.config.Logger, "added"
	c.Kafka.DrainTime = 0
	added, err := server.StartBroker(m.ctx, c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, added.Close()) })

	const problem = "broker added has no migration.source.file"
	require.Eventually(t, func() bool { return m.status().Problem == problem }, patience, tick)
	require.EqualValues(t, 1, m.metric("problems"))
	plan, err := m.PlanMigration(m.ctx, &api.PlanMigrationRequest{Patterns: orders})
	require.NoError(t, err)
	require.Equal(t, []string{problem}, plan.Problems)

	require.NoError(t, added.Close())
	require.Eventually(t, func() bool { return m.status().Problem == "" }, patience, tick)
}

func TestGroupThatWorksOnBothSidesIsReported(t *testing.T) {
	m := copying(t)
	m.source.write("c")
	m.source.join().Close()
	defer m.here.join().Close()
	member := m.source.join()
	require.Eventually(t, func() bool { return strings.Contains(m.status().Problem, "on both sides: billing;") }, patience, tick)
	member.Close()
	require.Eventually(t, func() bool { return m.status().Problem == "" }, patience, tick)
}
