package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/jepsen/cluster"
)

// stage is the cluster that the story looks at.
type stage struct {
	cluster *cluster.Cluster
	clients clients
}

func newStage(binary, dir string) (*stage, error) {
	c, err := cluster.New(binary, dir, "n1", "n2", "n3")
	if err != nil {
		return nil, err
	}
	objects := filepath.Join(dir, "objects")
	c.Flags = append(c.Flags, "--object.store.type", "directory", "--object.store.directory", objects,
		"--clock.settle.ms", "0", "--group.initial.rebalance.delay.ms", "0", "--merge.interval.ms", "5000", "--merge.min.age.ms", "5000")
	s := &stage{cluster: c}
	for _, n := range c.Nodes {
		if n.KafkaAddr, err = loopback.FreeAddr(); err != nil {
			return nil, err
		}
		s.clients.brokers = append(s.clients.brokers, n.KafkaAddr)
	}
	return s, os.Mkdir(objects, 0o700)
}

func (s *stage) close() {
	s.clients.close()
	s.cluster.Close()
}

// node is what the story knows of one.
type node struct {
	ID     string `json:"id"`
	URL    string `json:"url"`
	Dir    string `json:"dir"`
	Binary string `json:"binary"`
}

func (s *stage) act(ctx context.Context, cue, argument string) (any, error) {
	switch cue {
	case "start":
		var nodes []node
		for _, n := range s.cluster.Nodes {
			nodes = append(nodes, node{n.ID, n.URL(), n.Dir, n.Binary})
		}
		return nodes, s.cluster.Start(ctx)
	case "kill":
		s.cluster.Node(argument).Kill()
		return nil, nil
	case "work":
		s.clients.password = argument
		return nil, s.clients.work(ctx)
	case "abandon":
		return nil, s.clients.abandon(ctx, argument)
	case "grow":
		return nil, s.clients.grow(ctx)
	}
	return nil, errors.New("there is no such cue")
}
