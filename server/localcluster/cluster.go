// Package localcluster runs cpnode processes on loopback for the demo, the benchmark and tests. Nodes can be
// stopped, killed, paused and restarted with other flags.
//
// A node's methods are for one goroutine at a time; different nodes may be used
// concurrently.
package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
)

const (
	// Patience is the timeout of every wait in this package.
	Patience = time.Minute
	// pollInterval is how often a condition is polled.
	pollInterval = 20 * time.Millisecond
	// attemptTimeout is how long a node may take to respond to a probe.
	attemptTimeout = 700 * time.Millisecond
)

// Cluster is a set of nodes with a common peer list.
type Cluster struct {
	Nodes []*Node
	Flags []string // of serve, for every node
	// Environ, unless nil, replaces this process's environment for the nodes and brokers.
	Environ []string
	// DrainTime is broker.drain.ms of the nodes and brokers. At zero, Stop does not wait for clients.
	DrainTime time.Duration
	// Network, if set, routes the traffic between the nodes. Close closes it.
	Network Network
	// PipeLog, if set, is called at each start of a node to put a pipe in front of its log file, which it takes over.
	PipeLog func(log *os.File) (LogPipe, error)

	brokers []*Node
	dropped []*Node
	binary  string // of cpnode
	dir     string // holds a directory and a log file for each node
}

// Network routes the traffic between the nodes of a cluster.
type Network interface {
	// Connect sets up the routes between all nodes. It is called again when a node is added.
	Connect(*Cluster) error
	Close()
}

// LogPipe carries the output of one process to its log file.
type LogPipe interface {
	// Writer is the process's stdout and stderr. The node closes it when the process exits.
	Writer() *os.File
	// Wait returns once all output is in the log file.
	Wait()
}

// New creates nodes with these IDs under dir, without starting them. Their --peers list all of them.
func New(binary, dir string, ids ...string) (*Cluster, error) {
	c := &Cluster{binary: binary, dir: dir}
	for _, id := range ids {
		if _, err := c.Add(id); err != nil {
			return nil, err
		}
	}
	for _, n := range c.Nodes {
		n.Flags = []string{"--peers", Peers(c.Nodes...)}
	}
	return c, nil
}

// Peers formats nodes as the value of --peers.
func Peers(nodes ...*Node) string {
	return strings.Join(each(nodes, func(n *Node) string { return n.ID + "=" + n.RaftAddr }), ",")
}

// Add creates a node with free addresses, without starting it. flags follow the common flags.
func (c *Cluster) Add(id string, flags ...string) (*Node, error) {
	dir := filepath.Join(c.dir, id)
	n := &Node{ID: id, Dir: dir, Log: dir + ".log", Flags: flags, Env: map[string]string{}, Binary: c.binary, cluster: c}
	if err := n.Move(); err != nil {
		return nil, err
	}
	c.Nodes = append(c.Nodes, n)
	if c.Network != nil {
		return n, c.Network.Connect(c)
	}
	return n, nil
}

// AddBroker creates a `cpnode broker` with free addresses, without starting it. It gets flags, and not those of the
// cluster. Of the cluster-wide methods only Close concerns it.
func (c *Cluster) AddBroker(id string, flags ...string) (b *Node, err error) {
	b = &Node{ID: id, Log: filepath.Join(c.dir, id+".log"), Endpoints: c.URLs(),
		Flags: flags, Env: map[string]string{}, Binary: c.binary, cluster: c}
	if b.HTTPAddr, err = loopback.FreeAddr(); err != nil {
		return nil, err
	}
	c.brokers = append(c.brokers, b)
	b.KafkaAddr, err = loopback.FreeAddr()
	return b, err
}

// Drop excludes a node from the cluster-wide methods, except Close.
func (c *Cluster) Drop(n *Node) {
	c.Nodes = c.Others(n)
	c.dropped = append(c.dropped, n)
}

// Start starts the stopped nodes and waits until all are ready.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.AwaitReady(ctx)
}

// AwaitReady waits until all nodes are ready.
func (c *Cluster) AwaitReady(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.AwaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Stop ends all nodes with SIGTERM, one after the other, and waits until they have
// closed their files.
func (c *Cluster) Stop() error {
	for _, n := range c.Nodes {
		if err := n.Stop(); err != nil {
			return err
		}
	}
	return nil
}

// stopTries bounds the attempts of StopAlike. A retry is rare.
const stopTries = 5

// StopAlike stops all nodes at the same applied index, provided that only their workers write. The leader stops
// last: otherwise a new leader's workers would write entries that stopped nodes lack. If an entry slips in anyway,
// the nodes are restarted and stopped again.
func (c *Cluster) StopAlike(ctx context.Context) error {
	for range stopTries {
		if err := c.stopLeaderLast(ctx); err != nil {
			return err
		}
		if alike, err := c.alike(ctx); err != nil || alike {
			return err
		}
		if err := c.Start(ctx); err != nil {
			return err
		}
		if err := c.awaitQuiet(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf("stopped %d times, each time with entries that some nodes had applied and others not", stopTries)
}

// awaitQuiet waits for a second without a new entry, but for at most about a broker's session. A new leader writes several entries a
// second until it has fenced the brokers that have not returned.
func (c *Cluster) awaitQuiet(ctx context.Context) error {
	var previous uint64
	for range ops.DefaultSettings().BrokerSessionMs/1000 + 2 {
		index, err := c.Settle(ctx)
		if err != nil || index == previous {
			return err
		}
		previous = index
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) stopLeaderLast(ctx context.Context) error {
	if _, err := c.Settle(ctx); err != nil {
		return err
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	for _, n := range c.Others(leader) {
		err = errors.Join(err, n.Stop())
	}
	return errors.Join(err, leader.Stop())
}

// alike reports whether the stopped nodes have the same applied index.
func (c *Cluster) alike(ctx context.Context) (bool, error) {
	at := map[uint64]bool{}
	for _, n := range c.Nodes {
		found, err := c.Check(ctx, n)
		if err != nil {
			return false, err
		}
		at[found.AppliedIndex] = true
	}
	return len(at) == 1, nil
}

// Close kills all processes. It is idempotent.
func (c *Cluster) Close() {
	for _, n := range slices.Concat(c.brokers, c.Nodes, c.dropped) {
		n.Kill()
	}
	if c.Network != nil {
		c.Network.Close()
		c.Network = nil
	}
}

// Leader waits for a leader, confirmed by a linearizable read. It fails if a node has exited unexpectedly.
func (c *Cluster) Leader(ctx context.Context) (leader *Node, err error) {
	reasons := make([]error, len(c.Nodes)) // they tell a cluster without a leader from one that is too slow for the probe
	err = Eventually(ctx, "a leader", func() (bool, error) {
		for i, n := range c.Nodes {
			if err := n.endedByItself(); err != nil {
				return false, err
			}
			info, err := n.Ask(ctx)
			if err == nil {
				leader = c.Node(info.Leader)
				return leader != nil, nil
			}
			reasons[i] = fmt.Errorf("node %s: %w", n.ID, err)
		}
		return false, nil
	})
	if err != nil {
		return nil, errors.Join(err, errors.Join(reasons...))
	}
	return leader, nil
}

// Release moves binary over the cluster's binary. Each node runs it from its next start.
func (c *Cluster) Release(binary string) error { return os.Rename(binary, c.binary) }

// URLs are the nodes' HTTP endpoints.
func (c *Cluster) URLs() []string { return each(c.Nodes, (*Node).URL) }

// KafkaAddrs are the nodes' Kafka listeners.
func (c *Cluster) KafkaAddrs() []string {
	return each(c.Nodes, func(n *Node) string { return n.KafkaAddr })
}

// IDs returns the IDs of nodes, in order.
func IDs(nodes []*Node) []string { return each(nodes, func(n *Node) string { return n.ID }) }

func each(nodes []*Node, of func(*Node) string) (all []string) {
	for _, n := range nodes {
		all = append(all, of(n))
	}
	return all
}

// Others are all nodes but one.
func (c *Cluster) Others(but *Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n == but })
}

// Client returns a client that fails over between all nodes.
func (c *Cluster) Client() (*api.Client, error) {
	return api.NewClient(api.DefaultClientConfig(c.URLs()...))
}

// Node is the node of that id, nil when there is none.
func (c *Cluster) Node(id string) *Node {
	for _, n := range c.Nodes {
		if n.ID == id {
			return n
		}
	}
	return nil
}

// Settle waits until all nodes have the same applied index, and returns it. Writes must have stopped.
func (c *Cluster) Settle(ctx context.Context) (index uint64, err error) {
	return index, Eventually(ctx, "all nodes to apply the same entries", func() (bool, error) {
		// A linearizable read waits for the leader's pending entries.
		if _, err := c.Nodes[0].Ask(ctx); err != nil {
			return false, nil //nolint:nilerr // polled again
		}
		for i, n := range c.Nodes {
			info, err := n.Ask(ctx, api.Stale())
			if err != nil || i > 0 && info.AppliedIndex != index {
				return false, nil //nolint:nilerr // polled again
			}
			index = info.AppliedIndex
		}
		return true, nil
	})
}

// Ask sends a small read to the node, for the cluster information in the response.
func (n *Node) Ask(ctx context.Context, opts ...api.Option) (info api.Info, err error) {
	if n.process == nil {
		return info, n.down()
	}
	config := api.DefaultClientConfig(n.URL())
	config.AttemptTimeout, config.RetryFor = attemptTimeout, 0
	client, err := api.NewClient(config)
	if err != nil {
		return info, err
	}
	defer client.Close()
	_, err = client.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1}, append(opts, api.Observe(&info))...)
	return info, err
}

// Eventually polls until ok, an error, or the Patience timeout.
func Eventually(ctx context.Context, what string, ok func() (bool, error)) error {
	return Within(ctx, Patience, what, ok)
}

// Within is Eventually with the given timeout.
func Within(ctx context.Context, patience time.Duration, what string, ok func() (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("waited %s for %s", patience, what))
	defer cancel()
	for {
		if done, err := ok(); err != nil || done {
			return err
		}
		if sleep.For(ctx, pollInterval) != nil {
			return context.Cause(ctx)
		}
	}
}

// OpenKafkaPorts gives each node a Kafka listener, from its next start on.
func (c *Cluster) OpenKafkaPorts() (err error) {
	for _, n := range c.Nodes {
		if n.KafkaAddr, err = loopback.FreeAddr(); err != nil {
			return err
		}
	}
	return nil
}
