package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/localcluster"
	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/test/must"
)

// stage is the cluster under test.
type stage struct {
	cluster *localcluster.Cluster
	clients clients
}

func newStage(binary, dir string) *stage {
	c := must.Get(localcluster.New(binary, dir, "n1", "n2", "n3"))
	objects := filepath.Join(dir, "objects")
	c.Flags = append(c.Flags, "--object.store.type", "directory", "--object.store.directory", objects,
		"--clock.settle.ms", "0", "--group.initial.rebalance.delay.ms", "0", "--merge.interval.ms", "5000", "--merge.min.age.ms", "5000")
	for _, n := range c.Nodes {
		n.KafkaAddr = must.Get(loopback.FreeAddr())
	}
	must.Do(os.Mkdir(objects, 0o700))
	return &stage{cluster: c, clients: clients{brokers: c.KafkaAddrs()}}
}

func (s *stage) close() {
	s.clients.close()
	s.cluster.Close()
}

// node describes a node to story.js.
type node struct {
	ID     string `json:"id"`
	URL    string `json:"url"`
	Dir    string `json:"dir"`
	Binary string `json:"binary"`
}

func (s *stage) act(ctx context.Context, cue, argument string) any {
	switch cue {
	case "start":
		var nodes []node
		for _, n := range s.cluster.Nodes {
			nodes = append(nodes, node{n.ID, n.URL(), n.Dir, n.Binary})
		}
		must.Do(s.cluster.Start(ctx))
		return nodes
	case "kill":
		s.cluster.Node(argument).Kill()
	case "work":
		s.clients.password = argument
		s.clients.work(ctx)
	case "abandon":
		s.clients.abandon(ctx, argument)
	case "open":
		s.clients.leaveOpen(ctx, argument)
	case "hold-back":
		s.clients.holdBack(ctx, argument)
	case "grow":
		s.clients.grow(ctx)
	default:
		must.Fail("there is no such cue")
	}
	return nil
}
