package runner

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// AwaitArchive returns when a restore would bring back all that is committed now.
func (t *Testbed) AwaitArchive(ctx context.Context) {
	must.Retry(ctx, "the archive to catch up", func() {
		metrics := must.Get(must.Get(t.Cluster.Leader(ctx)).Metrics(ctx))
		lag, reported := metrics["cpnode_archive_lag_seconds"]
		must.Hold(reported && lag == 0, "it lags by %.1f s", lag)
	})
}

// Restore kills the nodes, and uses new brokers with these flags and other addresses, restored from the bucket. prepare
// is called before they start.
func (t *Testbed) Restore(ctx context.Context, prepare func(), flags ...[]string) {
	t.RestoreFrom(ctx, []string{"--from-bucket", "--yes"}, prepare, flags...)
}

// RestoreFrom is Restore with the arguments of `cpnode restore` that name the state.
func (t *Testbed) RestoreFrom(ctx context.Context, source []string, prepare func(), flags ...[]string) {
	t.Cluster.Close()
	t.Use(t.NewCluster(filepath.Base(must.Get(os.MkdirTemp(t.Dir, "restored-"))), flags...))
	must.Do(t.Cluster.OpenKafkaPorts())
	first := t.Nodes[0]
	first.Flags = nil
	args := []string{"restore", "--data-dir", first.Dir, "--node-id", first.ID, "--raft-advertise", first.RaftAddr}
	args = append(args, "--force") // the nodes are killed, so no wait is needed
	args = slices.Concat(args, source, t.StoreFlags)
	must.Retry(ctx, "the restore", func() { must.Do(cluster.RunJSON(ctx, new(any), t.Binary(), args...)) })
	if prepare != nil {
		prepare()
	}
	for _, n := range t.Nodes {
		must.Do(n.Start())
	}
	must.Do(first.AwaitReady(ctx))
	for _, n := range t.Nodes[1:] {
		must.Retry(ctx, "node "+n.ID+" to join", func() {
			must.Get(t.Control.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: n.ID, RaftAddr: n.RaftAddr}))
		})
	}
	must.Do(t.Cluster.AwaitReady(ctx))
	must.Retry(ctx, "three voters", func() {
		status := must.Get(t.Control.ClusterStatus(ctx, &api.ClusterStatusRequest{}))
		must.Hold(status.FailuresTolerated > 0, "a node is still a learner")
	})
}
