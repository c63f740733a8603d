package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// stage is the cluster under test.
type stage struct {
	cluster     *localcluster.Cluster
	clients     clients
	long        longLog
	migration   migration
	binary, dir string
	broker      *localcluster.Node // without disks
	store       []string           // flags
}

func newStage(binary, dir string) *stage {
	c := must.Get(localcluster.New(binary, dir, "n1", "n2", "n3"))
	objects := filepath.Join(dir, "objects")
	store := []string{"--object.store.type", "directory", "--object.store.directory", objects}
	c.Flags = append(append(c.Flags, store...),
		"--clock.settle.ms", "0", "--group.initial.rebalance.delay.ms", "0", "--merge.interval.ms", "5000", "--merge.min.age.ms", "5000")
	for i, n := range c.Nodes {
		n.Flags = append(n.Flags, "--broker.rack", "eu-west-1"+"abc"[i:i+1])
		n.Flags = append(n.Flags, "--schema.registry.addr", "127.0.0.1:0")
		n.KafkaAddr = must.Get(loopback.FreeAddr())
	}
	must.Do(os.Mkdir(objects, 0o700))
	return &stage{cluster: c, binary: binary, dir: dir, store: store, clients: clients{brokers: c.KafkaAddrs()}}
}

func (s *stage) close() {
	s.clients.close()
	s.cluster.Close()
	s.long.close()
	s.migration.close()
}

// addBroker starts a broker without disks.
func (s *stage) addBroker(ctx context.Context, token string) {
	file := filepath.Join(s.dir, "token")
	must.Do(os.WriteFile(file, []byte(token), 0o600))
	s.broker = must.Get(s.cluster.AddBroker("b1", append(s.store, "--token-file", file, "--broker.rack", "eu-west-1a")...))
	must.Do(s.broker.Start())
	must.Do(s.broker.AwaitReady(ctx))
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
	case "samples":
		s.clients.writeSamples(ctx)
	case "add-broker":
		s.addBroker(ctx, argument)
	case "remove-broker":
		must.Do(s.broker.Stop())
	case "long-log":
		return s.long.start(ctx, s.binary, s.dir).URL()
	case "merge-long-log":
		s.long.awaitMerging(ctx)
	case "migration":
		n := s.migration.start(ctx, s.binary, s.dir)
		return node{n.ID, n.URL(), n.Dir, n.Binary}
	case "read-only": // it ends with the migration
		return s.migration.startNode(ctx, s.binary, s.dir, "viewer", "--ui.read.only").URL()
	case "end-migration":
		s.migration.close()
	case "stall":
		s.clients.stall(ctx, argument)
	case "share":
		s.clients.share(ctx, argument)
	case "grow":
		s.clients.grow(ctx)
	default:
		must.Fail("there is no such cue")
	}
	return nil
}
