// Package brokertest runs Kafka brokers inside a Go test.
package brokertest

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
)

// Start runs a broker until the test ends, and returns its address. Topics are created automatically, and objects
// are kept in memory.
func Start(t testing.TB, options ...func(*broker.Config)) (bootstrap string) {
	t.Helper()
	return StartCluster(t, 1, options...).Bootstrap()
}

// Cluster is a set of brokers that share an object store.
type Cluster struct {
	t       testing.TB
	servers []*server.Server
}

// StartCluster runs 1, 3 or 5 brokers until the test ends.
func StartCluster(t testing.TB, brokers int, options ...func(*broker.Config)) *Cluster {
	t.Helper()
	configs := serverConfigs(t, brokers) // first, so that the directories are removed last
	c := &Cluster{t: t}
	t.Cleanup(c.close)
	for _, config := range configs {
		for _, set := range options {
			set(&config.Kafka)
		}
		s, err := server.Start(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		c.servers = append(c.servers, s)
	}
	for _, s := range c.servers {
		if err := s.WaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func serverConfigs(t testing.TB, n int) []server.Config {
	dir := t.TempDir()
	objects := objectstore.NewMemory(nil)
	peers := make([]raftnode.Peer, n)
	for i := range peers {
		peers[i] = raftnode.Peer{ID: fmt.Sprintf("test%d", i+1), Addr: "127.0.0.1:0"}
		if n > 1 { // the nodes must know each other's addresses before they start
			var err error
			if peers[i].Addr, err = loopback.FreeAddr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	configs := make([]server.Config, n)
	for i, self := range peers {
		c := server.DefaultConfig()
		c.Node.DataDir = filepath.Join(dir, self.ID)
		c.Node.RaftAddr = self.Addr
		c.Node.NodeID = self.ID
		if n > 1 {
			c.Node.Peers = peers
		}
		c.HTTPAddr = ""
		c.KafkaAddr = "127.0.0.1:0"
		c.Objects = objects
		c.Logger = slog.New(slog.DiscardHandler)
		c.Kafka.CommitInterval = time.Millisecond
		c.Kafka.AutoCreateTopics = true
		c.Kafka.InitialRebalanceDelay = 0
		configs[i] = c
	}
	return configs
}

// Bootstrap returns the addresses of the running brokers, separated by commas.
func (c *Cluster) Bootstrap() string {
	var all []string
	for _, s := range c.servers {
		if s.Err() == nil {
			all = append(all, s.Addresses().Kafka.Listen)
		}
	}
	return strings.Join(all, ",")
}

// Stop shuts broker i down, counted from 0, as SIGTERM does. Stopping it again does nothing.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	if err := c.servers[i].Close(); err != nil {
		c.t.Error(err)
	}
}

func (c *Cluster) close() {
	for _, s := range c.servers { // while there is a quorum
		s.CloseKafka()
	}
	for i := range c.servers {
		c.Stop(i)
	}
}
