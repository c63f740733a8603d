package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
)

func TestABrokerThatHasLostTheStoreLeavesUntilItIsNeeded(t *testing.T) {
	t.Parallel()
	bucket := objectstore.NewMemory(nil)
	c := watchedConfig(t, newFlakyStore(bucket))
	c.Kafka.InlineMaxBytes = 0
	node := startReady(t, c)
	objects := newFlakyStore(bucket)
	brokerConfig := server.BrokerConfig{Config: c, ControlPlane: api.DefaultClientConfig("http://" + node.Addresses().HTTP.Advertised)}
	brokerConfig.Objects = objects
	b := launchBroker(t, brokerConfig)
	require.NoError(t, b.WaitReady(t.Context()))
	const partitions = 4
	client := kafkaClient(t, node, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	createTopic(t, node, "events", partitions, nil)

	objects.deny(objectstore.RequestPut)
	var records []*kgo.Record
	for partition := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "events", Partition: partition})
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	awaitReason(t, b, "left service because it cannot use the object store: PUT failed: access is denied")
	eventually(t, "the finding", func() bool {
		health, err := node.Plane().ClusterHealth(t.Context(), &api.ClusterHealthRequest{})
		title := "broker " + b.Name() + " cannot use the object store, and is out of service"
		return err == nil && len(health.Findings) > 0 && health.Findings[0].Title == title
	})

	node.CloseKafka()
	eventually(t, "the last broker to return", func() bool { return b.Ready() == nil })
}

func TestANodeThatRestartsWithoutTheStoreIsNotReady(t *testing.T) {
	t.Parallel()
	bucket := objectstore.NewMemory(nil)
	objects := newFlakyStore(bucket)
	nodes, configs := startThree(t, true, objects, newFlakyStore(bucket), newFlakyStore(bucket))
	for _, node := range nodes {
		require.NoError(t, node.WaitReady(t.Context()))
	}
	require.NoError(t, nodes[0].Close())

	objects.deny(objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete)
	awaitReason(t, launch(t, configs[0]), "has not reached the object store since its start")
}

func TestABrokerThatStartsWithoutPermissionToPutIsNotReady(t *testing.T) {
	t.Parallel()
	bucket := objectstore.NewMemory(nil)
	c := watchedConfig(t, newFlakyStore(bucket))
	node := startReady(t, c)
	readOnly := newFlakyStore(bucket)
	readOnly.deny(objectstore.RequestPut, objectstore.RequestDelete)
	brokerConfig := server.BrokerConfig{Config: c, ControlPlane: api.DefaultClientConfig("http://" + node.Addresses().HTTP.Advertised)}
	brokerConfig.Objects = readOnly
	awaitReason(t, launchBroker(t, brokerConfig), "has not reached the object store since its start")
}
