package registry_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

// startCopy returns a registry with one schema, and another that has copied it.
func startCopy(t *testing.T) (source, here *cluster) {
	source = startCluster(t)
	source.register("first", record("First"))
	file := filepath.Join(t.TempDir(), "source.properties")
	require.NoError(t, os.WriteFile(file, []byte("bootstrap.servers="+source.node.Addresses().Kafka.Advertised), 0o600))
	here = startCluster(t, func(c *server.Config) { c.Kafka.MigrationSourceFile = file })
	require.Eventually(t, func() bool {
		_, err := here.node.Plane().StartMigration(t.Context(), &api.StartMigrationRequest{Patterns: []string{registry.Topic}})
		return err == nil
	}, time.Minute, 50*time.Millisecond)
	require.Eventually(t, func() bool {
		topic, err := here.node.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: registry.Topic})
		return err == nil && len(topic.Logs) > 0 && topic.Logs[0].HighWatermark > 0
	}, time.Minute, 20*time.Millisecond)
	return source, here
}

func TestACopyWaitsForASchemaThatTheSourceHasJustRegistered(t *testing.T) {
	t.Parallel()
	source, here := startCopy(t)
	require.Equal(t, 2, source.register("second", record("Second")))
	here.ok("GET /schemas/ids/2", nil)
}

func TestARevertedRegistryGivesNoIDsOfItsSource(t *testing.T) {
	t.Parallel()
	_, here := startCopy(t)
	plane := here.node.Plane()
	describe := func() *ops.DescribeTopicResponse {
		topic, err := plane.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: registry.Topic})
		require.NoError(t, err)
		return topic
	}
	copied := describe().TopicID
	_, err := plane.RevertMigration(t.Context(), &api.RevertMigrationRequest{Topic: registry.Topic})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return describe().Error != ops.None }, time.Minute, 20*time.Millisecond)
	require.Contains(t, here.refuses("POST /subjects/first/versions", record("First"), 42205), "use the old registry")

	_, err = plane.TrashTopics(t.Context(), &ops.TrashTopicsRequest{TopicIDs: []store.TopicID{copied}, Now: true})
	require.NoError(t, err)
	require.Greater(t, here.addBroker().register("first", record("First")), 1_000_000)
}
