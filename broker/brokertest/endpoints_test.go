package brokertest_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/certs"
)

// serveListeners runs a broker with a TLS listener, and a plain one if asked.
func serveListeners(t *testing.T, plane broker.ControlPlane, node string, keys *tls.Config, withPlain bool) (plain, secure string) {
	l, err := tls.Listen("tcp", "127.0.0.1:0", keys)
	require.NoError(t, err)
	config, all := broker.DefaultConfig(), []net.Listener{l}
	config.NodeID, config.TLSAdvertisedAddr = node, l.Addr().String()
	if withPlain {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		config.AdvertisedAddr, all = l.Addr().String(), append(all, l)
	}
	b, err := broker.New(plane, objectstore.NewMemory(nil), config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, b.Close()) })
	for _, l := range all {
		go b.Serve(l)
	}
	return config.AdvertisedAddr, config.TLSAdvertisedAddr
}

// awaitTold asks the first of the addresses until it tells of these and no others, and a coordinator among them serves.
func awaitTold(t *testing.T, keys *tls.Config, group string, addrs ...string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addrs[0]), kgo.DialTLSConfig(keys))
	require.NoError(t, err)
	defer c.Close()
	ctx, seed := t.Context(), c.SeedBrokers()[0]
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, seed)
		require.NoError(t, err)
		cluster, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, seed)
		require.NoError(t, err)
		var listed, described []string
		for _, b := range metadata.Brokers {
			listed = append(listed, fmt.Sprintf("%s:%d", b.Host, b.Port))
		}
		for _, b := range cluster.Brokers {
			described = append(described, fmt.Sprintf("%s:%d", b.Host, b.Port))
		}
		require.ElementsMatch(t, addrs, listed)
		require.ElementsMatch(t, addrs, described)
		for i := range 20 { // so many that each broker has one
			id := fmt.Sprint(group, i)
			found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{id}}).RequestWith(ctx, seed)
			require.NoError(t, err)
			at := found.Coordinators[0]
			require.Contains(t, addrs, fmt.Sprintf("%s:%d", at.Host, at.Port))
			beat, err := (&kmsg.HeartbeatRequest{Group: id, MemberID: "nobody"}).RequestWith(ctx, c.Broker(int(at.NodeID)))
			require.NoError(t, err)
			require.Equal(t, kerr.UnknownMemberID.Code, beat.ErrorCode)
		}
	}, 30*time.Second, 20*time.Millisecond)
}

func TestClientsAreToldOfTheirOwnListeners(t *testing.T) {
	t.Parallel()
	config := raftnode.DefaultConfig()
	config.NodeID, config.RaftAddr, config.DataDir, config.Settings.BrokerSessionMs = "n", "127.0.0.1:0", t.TempDir(), 3000
	node, err := raftnode.Open(config)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	plane := api.NewEmbedded(node, api.EmbeddedConfig{})
	keys := certs.New(t).Issue(t.TempDir()).Client(t)
	plainA, secureA := serveListeners(t, plane, "a", keys, true)
	plainB, secureB := serveListeners(t, plane, "b", keys, true)
	_, secureC := serveListeners(t, plane, "c", keys, false)

	awaitTold(t, nil, "plain", plainA, plainB)
	awaitTold(t, keys, "secure", secureA, secureB, secureC)
	awaitTold(t, keys, "plain", secureC, secureA, secureB)
	awaitTold(t, nil, "plain", plainB, plainA)
}
