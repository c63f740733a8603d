package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

// A node is slow at what it is told to be slow at, for as long as it is told so.
func TestDelay(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode")
	}
	t.Parallel()
	const late = 1500 * time.Millisecond
	dir := t.TempDir()
	binary := filepath.Join(dir, "cpnode")
	require.NoError(t, localcluster.Provide(t.Context(), "", binary, "-tags", FaultsTag))
	c, err := localcluster.New(binary, dir, "a", "b", "c")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	for _, n := range c.Nodes {
		AllowDelays(n)
	}
	kafka, err := loopback.FreeAddr()
	require.NoError(t, err)
	broker := c.Nodes[0]
	broker.Flags = append(broker.Flags, "--kafka.listen.addr="+kafka, "--produce.inline.max.bytes=0",
		"--object.store.type=directory", "--object.store.directory="+t.TempDir())
	require.NoError(t, c.Start(t.Context()))
	leader, err := c.Leader(t.Context())
	require.NoError(t, err)
	follower := c.Nodes[1]
	if follower == leader {
		follower = c.Nodes[2]
	}

	create(t, leader)
	producer, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.DefaultProduceTopic("topic"))
	require.NoError(t, err)
	t.Cleanup(producer.Close)
	write := func() time.Duration {
		began := time.Now()
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr())
		return time.Since(began)
	}
	write()
	require.NoError(t, Delay(broker, Delays{Put: late}))
	require.Greater(t, write(), late)
	require.NoError(t, Delay(broker, Delays{}))
	require.Less(t, write(), late)

	// applied is how long after a write was answered the follower's own state has it.
	applied := func() time.Duration {
		write()
		began := time.Now()
		written, err := leader.Ask(t.Context())
		require.NoError(t, err)
		require.NoError(t, localcluster.Eventually(t.Context(), "the follower to apply it", func() (bool, error) {
			info, err := follower.Ask(t.Context(), api.Stale())
			return err == nil && info.AppliedIndex >= written.AppliedIndex, nil
		}))
		return time.Since(began)
	}
	require.NoError(t, Delay(follower, Delays{Apply: late}))
	require.Greater(t, applied(), late/2)
	require.NoError(t, Delay(follower, Delays{}))
	require.Less(t, applied(), late/2)
}

func create(t *testing.T, n *localcluster.Node) {
	client, err := api.NewClient(api.DefaultClientConfig(n.URL()))
	require.NoError(t, err)
	defer client.Close()
	topic := ops.CreateTopic{TopicID: store.TopicID{1, 6: 0x40, 8: 0x80}, TopicName: "topic", NumPartitions: 1}
	_, err = client.CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}})
	require.NoError(t, err)
}
