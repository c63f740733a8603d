package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestABrokerThatHasLostTheStoreLeavesUntilItIsNeeded(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		c := watchedConfig(t, newFlakyStore(bucket))
		c.Kafka.InlineMaxBytes = 0
		node := t.StartReadyNode(c)
		objects := newFlakyStore(bucket)
		brokerConfig := t.BrokerConfig(c, node)
		brokerConfig.Objects = objects
		b := t.StartReadyBroker(brokerConfig)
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
		t.Eventually("the finding", func() bool {
			health, err := node.Plane().ClusterHealth(t.Context(), &api.ClusterHealthRequest{})
			title := "broker " + b.Name() + " cannot use the object store, and is out of service"
			return err == nil && len(health.Findings) > 0 && health.Findings[0].Title == title
		})

		node.CloseKafka()
		t.Eventually("the last broker to return", func() bool { return b.Ready() == nil })
	})
}

func TestANodeThatRestartsWithoutTheStoreIsNotReady(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		objects := newFlakyStore(bucket)
		nodes, configs := startThree(t, true, objects, newFlakyStore(bucket), newFlakyStore(bucket))
		t.AwaitReady(nodes...)
		require.NoError(t, nodes[0].Close())

		objects.deny(objectstore.RequestPut, objectstore.RequestGet, objectstore.RequestList, objectstore.RequestDelete)
		awaitReason(t, t.StartNode(configs[0]), "has not reached the object store since its start")
	})
}

func TestABrokerThatStartsWithoutPermissionToPutIsNotReady(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		c := watchedConfig(t, newFlakyStore(bucket))
		node := t.StartReadyNode(c)
		readOnly := newFlakyStore(bucket)
		readOnly.deny(objectstore.RequestPut, objectstore.RequestDelete)
		brokerConfig := t.BrokerConfig(c, node)
		brokerConfig.Objects = readOnly
		awaitReason(t, t.StartBroker(brokerConfig), "has not reached the object store since its start")
	})
}
