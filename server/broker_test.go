package server_test

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
)

// startControlPlane starts a node without a Kafka listener, and returns the configuration of a broker for it.
func startControlPlane(t *testing.T) (*server.Server, server.BrokerConfig) {
	c := watchedConfig(t, newFlakyStore(objectstore.NewMemory(nil)))
	b := server.BrokerConfig{Config: c}
	c.KafkaAddr = ""
	node := startReady(t, c)
	b.ControlPlane = api.DefaultClientConfig("http://" + node.Addresses().HTTP.Advertised)
	return node, b
}

func launchBroker(t *testing.T, c server.BrokerConfig) *server.Broker {
	b, err := server.StartBroker(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	return b
}

func awaitReason(t *testing.T, b interface{ Ready() error }, reason string) {
	t.Helper()
	eventually(t, reason, func() bool {
		err := b.Ready()
		return err != nil && strings.Contains(err.Error(), reason)
	})
}

func TestBrokersHaveNamesAndAddressesOfTheirOwn(t *testing.T) {
	t.Parallel()
	_, c := startControlPlane(t)
	first := launchBroker(t, c)
	c.KafkaAddr = "0.0.0.0:0"
	second := launchBroker(t, c)
	c.AdvertiseDomain = "brokers.test"
	third := launchBroker(t, c)
	require.Regexp(t, `^127\.0\.0\.1:\d+$`, second.Addresses().Kafka.Advertised)
	require.Regexp(t, `^127-0-0-1\.brokers\.test:\d+$`, third.Addresses().Kafka.Advertised)
	require.NotEqual(t, first.Name(), second.Name())

	require.NoError(t, first.Close())
	require.ErrorIs(t, first.Ready(), server.ErrClosed)
	c.KafkaAddr = first.Addresses().Kafka.Listen
	require.Equal(t, first.Name(), launchBroker(t, c).Name(), "a restart replaces its predecessor")
}

func TestBrokerWaitsForAStoreThatItCannotRead(t *testing.T) {
	t.Parallel()
	_, c := startControlPlane(t)
	objects := newFlakyStore(c.Objects)
	objects.deny(objectstore.RequestGet)
	c.Objects = objects
	b := launchBroker(t, c)
	awaitReason(t, b, "GET failed: access is denied")
	objects.deny()
	require.NoError(t, b.WaitReady(t.Context()))

	objects.deny(objectstore.RequestGet)
	gets := objects.count(objectstore.RequestGet)
	eventually(t, "further checks", func() bool { return objects.count(objectstore.RequestGet) > gets+20 })
	require.NoError(t, b.Ready(), "a store that fails is not another one")
}

func TestBrokerOfAnEndedClusterClosesItsListener(t *testing.T) {
	t.Parallel()
	node, c := startControlPlane(t)
	b := launchBroker(t, c)
	require.NoError(t, b.WaitReady(t.Context()))
	const ending = `{"by":"another"}`
	require.NoError(t, c.Objects.Put(t.Context(), ops.ArchivePrefix+node.Node().Status().ClusterID+"/ended",
		strings.NewReader(ending), int64(len(ending))))
	eventually(t, "the node to end", func() bool {
		_, _ = runWorker(t, node, "archiver") // it fails once it has
		return node.Plane().ReadOnly() != nil
	})
	awaitReason(t, b, "this cluster has ended")
	eventually(t, "the listener to close", func() bool {
		conn, err := net.Dial("tcp", b.Addresses().Kafka.Listen)
		return err != nil || conn.Close() != nil
	})
}
