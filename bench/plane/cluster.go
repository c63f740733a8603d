package plane

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// cluster is a set of in-process nodes, on real files and loopback sockets.
type cluster struct {
	*trial
	dir     string
	configs []raftnode.Config
	nodes   []*raftnode.Node
	leader  *raftnode.Node
}

// newCluster starts nodes in a temporary directory. sync is their state.sync.
func (t *trial) newCluster(nodes int, sync string) *cluster {
	c := &cluster{trial: t, dir: t.tempDir("cluster-")}
	for _, config := range t.clusterConfigs(c.dir, nodes) {
		config.StateSync, config.Registerer = sync, prometheus.NewRegistry()
		c.configs = append(c.configs, config)
	}
	c.open()
	return c
}

func (t *trial) clusterConfigs(dir string, nodes int) []raftnode.Config {
	configs := make([]raftnode.Config, nodes)
	peers := make([]raftnode.Peer, nodes)
	for i := range peers {
		peers[i] = raftnode.Peer{ID: fmt.Sprintf("n%d", i+1), Addr: try(t, loopback.FreeAddr)}
	}
	for i, p := range peers {
		c := raftnode.DefaultConfig()
		c.NodeID, c.DataDir, c.RaftAddr = p.ID, filepath.Join(dir, p.ID), p.Addr
		if nodes > 1 {
			c.Peers = peers
		}
		configs[i] = c
	}
	return configs
}

// open starts the nodes and waits until all are ready.
func (c *cluster) open() {
	c.start()
	c.awaitReady()
}

func (c *cluster) start() {
	c.nodes, c.leader = make([]*raftnode.Node, len(c.configs)), nil
	for i := range c.nodes {
		c.startNode(i)
	}
}

func (c *cluster) startNode(i int) {
	c.nodes[i] = try(c.trial, func() (*raftnode.Node, error) { return raftnode.Open(c.configs[i]) })
}

// awaitReady waits until all nodes are ready and one of them leads.
func (c *cluster) awaitReady() {
	c.poll("a cluster that is ready", func() bool {
		c.leader = nil
		for i, n := range c.nodes {
			if n.Ready() != nil {
				return false
			}
			if n.LeaderID() == c.configs[i].NodeID {
				c.leader = n
			}
		}
		return c.leader != nil
	})
}

// close stops the nodes and keeps their files.
func (c *cluster) close() {
	for _, n := range c.nodes {
		if n != nil {
			c.check(n.Close())
		}
	}
	c.nodes = nil
}

// remove stops the nodes and removes their files.
func (c *cluster) remove() {
	c.close()
	c.check(os.RemoveAll(c.dir))
}

// write proposes w on the leader. R is the operation's response.
func write[R any](ctx context.Context, c *cluster, w ops.Write) (*R, error) {
	result, err := c.leader.Propose(ctx, w)
	if err != nil {
		return nil, err
	}
	return result.Answer.(*R), nil
}

// read queries the leader at the given consistency level. R is the operation's response.
func read[R any](ctx context.Context, c *cluster, level raftnode.Level, q ops.Query) (*R, error) {
	var answer any
	_, err := c.leader.View(ctx, raftnode.ReadOptions{Level: level}, func(tx *store.ReadTx) (err error) {
		answer, err = q.Query(tx, ops.DefaultLimits())
		return err
	})
	if err != nil {
		return nil, err
	}
	return answer.(*R), nil
}

// change is write as a step of the trial. The response is never nil.
func change[R any](c *cluster, w ops.Write) *R {
	return cmp.Or(try(c.trial, func() (*R, error) { return write[R](c.ctx, c, w) }), new(R))
}

// ask is a linearizable read as a step of the trial. The response is never nil.
func ask[R any](c *cluster, q ops.Query) *R {
	return cmp.Or(try(c.trial, func() (*R, error) { return read[R](c.ctx, c, raftnode.Linearizable, q) }), new(R))
}

// topic is where batches go.
type topic struct {
	id         store.TopicID
	partitions int
}

func (c *cluster) createTopic(partitions int) topic {
	return c.createTopicBy(partitions, func(r *ops.CreateTopicsRequest) (*ops.CreateTopicsResponse, error) {
		return write[ops.CreateTopicsResponse](c.ctx, c, r)
	})
}

func (t *trial) createTopicBy(partitions int, send func(*ops.CreateTopicsRequest) (*ops.CreateTopicsResponse, error)) topic {
	id := randomID()
	r := &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{
		TopicID: id, TopicName: "bench-" + id.String(), NumPartitions: int32(partitions), Config: map[string]string{},
	}}}
	if answer := try(t, func() (*ops.CreateTopicsResponse, error) { return send(r) }); !t.failed() {
		t.expect(answer.Topics[0].Error == ops.None, "create a topic: %s", answer.Topics[0].Error)
	}
	return topic{id, partitions}
}
