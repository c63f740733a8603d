// Package brokertest gives a Go test Kafka brokers of its own, in its process.
package brokertest

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker"
	"github.com/cpnode/cpnode/internal/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// Start runs a broker until the test ends, and returns its address. Its topics are made when
// clients ask for them; records are kept in memory, and gone afterwards.
func Start(t testing.TB, options ...func(*broker.Config)) (bootstrap string) {
	t.Helper()
	return StartCluster(t, 1, options...).Bootstrap()
}

// Cluster is brokers that share an object store.
type Cluster struct {
	t       testing.TB
	members []*member
}

// member is a node of the control plane with its broker.
type member struct {
	node   *raftnode.Node
	broker *broker.Broker
	addr   string
	served chan error
	closed sync.Once // the broker
	over   bool
}

// StartCluster runs so many brokers until the test ends: 1, 3 or 5, as a control plane has.
func StartCluster(t testing.TB, brokers int, options ...func(*broker.Config)) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	t.Cleanup(func() {
		for _, m := range c.members { // all of them while there is a majority
			m.closeBroker(t)
		}
		for i := range c.members {
			c.Stop(i)
		}
	})
	objects := objectstore.NewMemory(nil)
	for _, config := range nodeConfigs(t, brokers) {
		m, err := start(config, objects, options)
		if err != nil {
			t.Fatal(err)
		}
		c.members = append(c.members, m)
	}
	for _, m := range c.members {
		m.awaitReady(t)
	}
	return c
}

func nodeConfigs(t testing.TB, n int) []raftnode.Config {
	dir, configs := t.TempDir(), make([]raftnode.Config, n)
	var peers []raftnode.Peer
	for i := range configs {
		c := raftnode.DefaultConfig()
		c.NodeID, c.RaftAddr = fmt.Sprintf("test%d", i+1), "127.0.0.1:0"
		c.DataDir = filepath.Join(dir, c.NodeID)
		if n > 1 { // they must know of each other's before they begin
			addr, err := loopback.FreeAddr()
			if err != nil {
				t.Fatal(err)
			}
			c.RaftAddr = addr
			peers = append(peers, raftnode.Peer{ID: c.NodeID, Addr: addr})
		}
		configs[i] = c
	}
	for i := range configs {
		configs[i].Peers = peers
	}
	return configs
}

func start(c raftnode.Config, objects objectstore.Store, options []func(*broker.Config)) (*member, error) {
	node, err := raftnode.Open(c)
	if err != nil {
		return nil, err
	}
	config := broker.DefaultConfig()
	config.NodeID, config.CommitInterval, config.AutoCreateTopics, config.InitialRebalanceDelay = c.NodeID, time.Millisecond, true, 0
	for _, set := range options {
		set(&config)
	}
	b, err := broker.New(api.NewEmbedded(node, api.EmbeddedConfig{}), objects, config)
	if err != nil {
		return nil, errors.Join(err, node.Close())
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, errors.Join(err, b.Close(), node.Close())
	}
	m := &member{node: node, broker: b, addr: listener.Addr().String(), served: make(chan error, 1)}
	go func() { m.served <- b.Serve(listener) }()
	return m, nil
}

func (m *member) awaitReady(t testing.TB) {
	t.Helper()
	for m.node.Ready() != nil {
		select {
		case <-m.node.Stopped():
			t.Fatal(m.node.Err())
		case <-t.Context().Done():
			t.Fatal(t.Context().Err())
		case <-time.After(time.Millisecond):
		}
	}
}

// Bootstrap is the addresses of the brokers that run, as clients take them.
func (c *Cluster) Bootstrap() string {
	var all []string
	for _, m := range c.members {
		if !m.over {
			all = append(all, m.addr)
		}
	}
	return strings.Join(all, ",")
}

// Stop ends a broker and its node, counted from 0, as SIGTERM does. Stopping one again does nothing.
func (c *Cluster) Stop(i int) {
	c.t.Helper()
	m := c.members[i]
	if m.over {
		return
	}
	m.over = true
	m.closeBroker(c.t)
	if err := m.node.Close(); err != nil {
		c.t.Error(err)
	}
}

func (m *member) closeBroker(t testing.TB) {
	t.Helper()
	m.closed.Do(func() {
		err := m.broker.Close()
		if ended := <-m.served; !errors.Is(ended, broker.ErrClosed) {
			err = errors.Join(err, ended)
		}
		if err != nil {
			t.Error(err)
		}
	})
}
