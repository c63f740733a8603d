package demo

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/server/localcluster"
)

// cluster is a local cluster with its API clients.
type cluster struct {
	*localcluster.Cluster
	nodes []*member
	all   *api.Client // fails over between the nodes, with retries
}

// member is one node of a cluster.
type member struct {
	*localcluster.Node
	client *api.Client // for this node only, without retries
}

const (
	// attemptTimeout is how long one node may take to respond. It is shorter than an election, so that writers
	// move on to the next node.
	attemptTimeout = 2 * time.Second
	// retryFor is how long a request is retried across the nodes.
	retryFor = 30 * time.Second
)

// newCluster prepares three nodes under dir. The background purger is effectively off: the demo purges explicitly.
func newCluster(dir string) (*cluster, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	processes, err := localcluster.New(self, dir, "a", "b", "c")
	if err != nil {
		return nil, err
	}
	processes.Flags = []string{"--topic.purger.interval.ms", "86400000"}
	return connect(processes)
}

// connect creates the clients of a cluster.
func connect(processes *localcluster.Cluster) (c *cluster, err error) {
	c = &cluster{Cluster: processes}
	for _, n := range c.Nodes {
		client, err := newClient(0, n.URL())
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, &member{n, client})
	}
	c.all, err = newClient(retryFor, c.URLs()...)
	return c, err
}

func newClient(retryFor time.Duration, urls ...string) (*api.Client, error) {
	config := api.DefaultClientConfig(urls...)
	config.AttemptTimeout, config.RetryFor = attemptTimeout, retryFor
	return api.NewClient(config)
}

// leader waits until a node leads.
func (c *cluster) leader(ctx context.Context) (*member, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return c.nodes[slices.IndexFunc(c.nodes, func(n *member) bool { return n.Node == leader })], nil
}
