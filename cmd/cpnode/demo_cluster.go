package main

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	nodes "github.com/cpnode/cpnode/internal/localcluster"
)

// cluster is three nodes on loopback, each a child process of this binary, and clients.
type cluster struct {
	*nodes.Cluster
	nodes []*child
	all   *api.Client // asks any of them, and again
}

// child is one node of a cluster.
type child struct {
	*nodes.Node
	client *api.Client // asks this node alone, once
}

const (
	// attemptTimeout is how long one node may take to answer: less than the gap
	// that a killed leader leaves, so that writers go on to the next node.
	attemptTimeout = 2 * time.Second
	// retryFor is how long a request to any of them is repeated.
	retryFor = 30 * time.Second
)

// startCluster starts three nodes under dir and waits until all are ready.
func startCluster(ctx context.Context, dir string) (*cluster, error) {
	c, err := newCluster(dir)
	if err != nil {
		return nil, err
	}
	if err := c.Start(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// newCluster prepares three nodes under dir. Whoever runs them purges.
func newCluster(dir string) (*cluster, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := &cluster{}
	if c.Cluster, err = nodes.New(self, dir, "a", "b", "c"); err != nil {
		return nil, err
	}
	c.Flags = []string{"--topic.purger.interval.ms", "86400000"}
	for _, n := range c.Nodes {
		client, err := newClient(0, n.URL())
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, &child{n, client})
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
func (c *cluster) leader(ctx context.Context) (*child, error) {
	leader, err := c.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return c.nodes[slices.IndexFunc(c.nodes, func(n *child) bool { return n.Node == leader })], nil
}
