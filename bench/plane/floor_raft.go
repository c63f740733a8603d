package plane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/cpnode/cpnode/raftnode"
)

// floorNode is the Raft baseline: cpnode's Raft settings with raft-boltdb, loopback TCP and a no-op state machine.
type floorNode struct {
	raft      *raft.Raft
	transport *raft.NetworkTransport
	log       *raftboltdb.BoltStore
}

const (
	floorTimeout = 10 * time.Second
	floorPool    = 3
)

// withFloor calls fn with the leader of a temporary baseline cluster.
func (t *trial) withFloor(nodes int, fn func(leader *floorNode)) {
	dir := t.tempDir("floor-")
	configs := t.clusterConfigs(dir, nodes)
	var members raft.Configuration
	for _, config := range configs {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(config.NodeID), Address: raft.ServerAddress(config.RaftAddr)})
	}
	all, leader := make([]floorNode, nodes), -1
	for i := 0; i < nodes && !t.failed(); i++ {
		t.check(all[i].open(&configs[i], members))
	}
	t.poll("a leader of the floor", func() bool {
		leader = slices.IndexFunc(all, func(n floorNode) bool { return n.raft.State() == raft.Leader })
		return leader >= 0
	})
	if !t.failed() {
		fn(&all[leader])
	}
	for _, n := range all {
		t.check(n.close())
	}
	t.check(os.RemoveAll(dir))
}

func (n *floorNode) open(config *raftnode.Config, members raft.Configuration) (err error) {
	if n.log, err = raftboltdb.New(raftboltdb.Options{Path: filepath.Join(filepath.Dir(config.DataDir), config.NodeID+".db"), BoltOptions: bareOptions()}); err != nil {
		return err
	}
	if n.transport, err = raft.NewTCPTransportWithLogger(config.RaftAddr, nil, floorPool, floorTimeout, hclog.NewNullLogger()); err != nil {
		return err
	}
	settings := config.RaftConfig()
	settings.Logger = hclog.NewNullLogger()
	cache, err := raft.NewLogCache(settings.MaxAppendEntries, n.log)
	if err != nil {
		return err
	}
	snapshots := raft.NewDiscardSnapshotStore()
	if err := raft.BootstrapCluster(settings, n.log, n.log, snapshots, n.transport, members); err != nil {
		return err
	}
	n.raft, err = raft.NewRaft(settings, idleFSM{}, cache, n.log, snapshots, n.transport)
	return err
}

func (n *floorNode) close() error {
	var errs []error
	if n.raft != nil {
		errs = append(errs, n.raft.Shutdown().Error())
	}
	if n.transport != nil {
		errs = append(errs, n.transport.Close())
	}
	if n.log != nil {
		errs = append(errs, n.log.Close())
	}
	return errors.Join(errs...)
}

// apply is a call that logs entry.
func (n *floorNode) apply(entry []byte) call {
	return func(context.Context, int) error {
		if err := n.raft.Apply(entry, floorTimeout).Error(); err != nil {
			return fmt.Errorf("floor: %w", err)
		}
		return nil
	}
}

// idleFSM does nothing.
type idleFSM struct{}

var _ raft.BatchingFSM = idleFSM{}

func (idleFSM) Apply(*raft.Log) any { return nil }

func (idleFSM) ApplyBatch(entries []*raft.Log) []any { return make([]any, len(entries)) }

func (idleFSM) Snapshot() (raft.FSMSnapshot, error) { return idleFSM{}, nil }

func (idleFSM) Restore(r io.ReadCloser) error { return r.Close() }

func (idleFSM) Persist(sink raft.SnapshotSink) error { return sink.Close() }

func (idleFSM) Release() {}
