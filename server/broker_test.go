package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// startControlPlane starts a node without a Kafka listener, and returns the configuration of a broker for it.
func startControlPlane(t *testbed.Bed) (*server.Server, server.BrokerConfig) {
	c := watchedConfig(t, newFlakyStore(objectstore.NewMemory(nil)))
	b := server.BrokerConfig{Config: c}
	c.KafkaAddr = ""
	node := t.StartReadyNode(c)
	b.ControlPlane = api.DefaultClientConfig(testbed.URL(node))
	return node, b
}

func awaitReason(t *testbed.Bed, b interface{ Ready() error }, reason string) {
	t.Helper()
	t.Eventually(reason, func() bool {
		err := b.Ready()
		return err != nil && strings.Contains(err.Error(), reason)
	})
}

func TestBrokersHaveNamesAndAddressesOfTheirOwn(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		_, c := startControlPlane(t)
		first := t.StartBroker(c)
		c.KafkaAddr = "0.0.0.0:0"
		second := t.StartBroker(c)
		c.AdvertiseDomain = "brokers.test"
		third := t.StartBroker(c)
		require.Regexp(t, `^127\.0\.0\.1:\d+$`, second.Addresses().Kafka.Advertised)
		require.Regexp(t, `^127-0-0-1\.brokers\.test:\d+$`, third.Addresses().Kafka.Advertised)
		require.NotEqual(t, first.Name(), second.Name())

		require.NoError(t, first.Close())
		require.ErrorIs(t, first.Ready(), server.ErrClosed)
		c.KafkaAddr = first.Addresses().Kafka.Listen
		require.Equal(t, first.Name(), t.StartBroker(c).Name(), "a restart replaces its predecessor")
	})
}

func TestBrokerWaitsForAStoreThatItCannotRead(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		_, c := startControlPlane(t)
		objects := newFlakyStore(c.Objects)
		objects.deny(objectstore.RequestGet)
		c.Objects = objects
		b := t.StartBroker(c)
		awaitReason(t, b, "GET failed: access is denied")
		objects.deny()
		require.NoError(t, b.WaitReady(t.Context()))

		objects.deny(objectstore.RequestGet)
		gets := objects.count(objectstore.RequestGet)
		t.Eventually("further checks", func() bool { return objects.count(objectstore.RequestGet) > gets+20 })
		require.NoError(t, b.Ready(), "a store that fails is not another one")
	})
}

func TestBrokerOfAnEndedClusterClosesItsListener(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		node, c := startControlPlane(t)
		b := t.StartReadyBroker(c)
		const ending = `{"by":"another"}`
		require.NoError(t, c.Objects.Put(t.Context(), ops.ArchivePrefix+node.Node().Status().ClusterID+"/ended",
			strings.NewReader(ending), int64(len(ending))))
		t.Eventually("the node to end", func() bool {
			_, _ = runWorker(t, node, "archiver") // it fails once it has
			return node.Plane().ReadOnly() != nil
		})
		awaitReason(t, b, "this cluster has ended")
		t.Eventually("the listener to close", func() bool {
			conn, err := t.Dial(b.Addresses().Kafka.Listen)
			return err != nil || conn.Close() != nil
		})
	})
}
