package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/must"
)

// layout is the static configuration of a cluster. It is stored in the cluster's directory, beside the brokers'
// directories and the shared ones.
type layout struct {
	Brokers []address `json:"brokers"`
	// Session is the session timeout, after which a broker is fenced.
	Session time.Duration `json:"session"`
	// NoRemoteBytes makes remote storage discard uploaded data.
	NoRemoteBytes bool `json:"no_remote_bytes"`
}

// address holds the listen addresses of a broker and of its control plane node.
type address struct {
	ID   int32  `json:"id"`
	Raft string `json:"raft"`
	HTTP string `json:"http"`
}

func newLayout(brokers int32, session time.Duration) layout {
	l := layout{Session: session}
	for id := int32(1); id <= brokers; id++ {
		l.Brokers = append(l.Brokers, address{id, must.Get(loopback.FreeAddr()), must.Get(loopback.FreeAddr())})
	}
	return l
}

func layoutFile(dir string) string { return filepath.Join(dir, "cluster.json") }

func (l *layout) write(dir string) {
	text := must.Get(json.MarshalIndent(l, "", "  "))
	must.Do(os.WriteFile(layoutFile(dir), text, 0o600))
}

func readLayout(dir string) (l layout, err error) {
	text, err := os.ReadFile(layoutFile(dir))
	if err == nil {
		err = json.Unmarshal(text, &l)
	}
	return l, err
}

// peers are the control plane nodes, one in each broker.
func (l *layout) peers() []raftnode.Peer {
	var peers []raftnode.Peer
	for _, a := range l.Brokers {
		peers = append(peers, raftnode.Peer{ID: nodeID(a.ID), Addr: a.Raft})
	}
	return peers
}

func nodeID(broker int32) string { return fmt.Sprintf("broker-%d", broker) }

func (l *layout) address(broker int32) (address, error) {
	for _, a := range l.Brokers {
		if a.ID == broker {
			return a, nil
		}
	}
	return address{}, fmt.Errorf("there is no broker %d", broker)
}

// The directories of a cluster.
func brokerDir(dir string, broker int32) string { return filepath.Join(dir, nodeID(broker)) }
func metaDir(dir string, broker int32) string   { return filepath.Join(brokerDir(dir, broker), "meta") }
func logsDir(dir string, broker int32) string   { return filepath.Join(brokerDir(dir, broker), "logs") }
func objectsDir(dir string) string              { return filepath.Join(dir, "objects") }
func remoteDir(dir string) string               { return filepath.Join(dir, "remote") }
func pointsDir(dir string) string               { return filepath.Join(dir, "points") }
