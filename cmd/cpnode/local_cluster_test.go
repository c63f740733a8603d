package main

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/demo"
	nodes "github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/store"
)

// localCluster is three nodes on loopback, each a child process of this binary, and clients.
type localCluster struct {
	*nodes.Cluster
	nodes []*child
}

// child is one node of a cluster.
type child struct {
	*nodes.Node
	client *api.Client // asks this node alone, once
}

// loadTopic is a topic that tests write to.
type loadTopic struct {
	id         store.TopicID
	name       string
	partitions int32
}

var (
	demoOrders = loadTopic{id: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 1}, name: "orders", partitions: 6}
	demoAudit  = loadTopic{id: store.TopicID{0x0d, 6: 0x40, 8: 0x80, 15: 2}, name: "audit", partitions: 2}
)

func startLoad(ctx context.Context, c *localCluster, writers int, t loadTopic) (*demo.Load, error) {
	return demo.StartLoad(ctx, c.Cluster, writers, demo.Topic{ID: t.id, Name: t.name, Partitions: t.partitions})
}

func awaitFiles(t *testing.T, l *demo.Load, files int) {
	t.Helper()
	require.NoError(t, l.AwaitFiles(t.Context(), files))
}

// startCluster starts three nodes under dir and waits until all are ready.
func startCluster(t *testing.T, dir string) (*localCluster, error) {
	c, err := newCluster(t, dir)
	if err != nil {
		return nil, err
	}
	if err := c.Start(t.Context()); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// noPurger effectively turns the purger off.
const noPurger = "--topic.purger.interval.ms=86400000"

// newCluster prepares three nodes under dir, without a purger. Their timeouts keep a busy machine from causing an election.
func newCluster(t *testing.T, dir string) (*localCluster, error) {
	cluster, err := nodes.New(childBinary(t), dir, "a", "b", "c")
	if err != nil {
		return nil, err
	}
	c := &localCluster{Cluster: cluster}
	c.Flags = []string{noPurger, "--raft.heartbeat.timeout.ms=2s", "--raft.election.timeout.ms=2s", "--raft.leader.lease.timeout.ms=2s"}
	for _, n := range c.Nodes {
		client, err := newClient(0, n.URL())
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, &child{n, client})
	}
	return c, nil
}

func newClient(retryFor time.Duration, urls ...string) (*api.Client, error) {
	config := api.DefaultClientConfig(urls...)
	config.AttemptTimeout = 2 * time.Second
	config.RetryFor = retryFor
	return api.NewClient(config)
}

// leader waits until a node leads.
func (c *localCluster) leader(ctx context.Context) (*child, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return c.nodes[slices.IndexFunc(c.nodes, func(n *child) bool { return n.Node == leader })], nil
}
