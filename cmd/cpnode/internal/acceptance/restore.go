package acceptance

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
)

// awaitArchive returns when the archive has every acknowledged record.
func (r *run) awaitArchive(ctx context.Context) error {
	r.activity = "waiting for the archive"
	err := poll(ctx, func() (waitsFor string, _ error) {
		// A successful cycle has archived every entry that was committed before it began.
		switch cycle, err := r.cluster.client.RunWorker(ctx, &api.RunWorkerRequest{Worker: "archiver"}); {
		case err != nil:
			return "the archiver: " + err.Error(), nil
		case cycle.Error != ops.None:
			return "the archiver: " + cycle.Message, nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	status, err := r.cluster.client.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	if err != nil {
		return err
	}
	// A restore ends the cluster that owns the prefix. The claim proves that the children's configuration leads to the test's prefix.
	owners, err := archive.Owners(ctx, r.current.objects)
	if err == nil && (len(owners) == 0 || owners[len(owners)-1].ClusterID != status.ClusterID) {
		return failf(reasonObjectMissing, "the cluster's claim is not listed under the prefix of the test")
	}
	return err
}

func (r *run) destroyCluster() error {
	r.activity = "deleting the data directories"
	r.cluster.Close()
	for _, n := range r.cluster.Nodes {
		if err := n.Wipe(); err != nil {
			return err
		}
	}
	return nil
}

// restore recreates the first node from the current store, and has the others join it. The test has killed the nodes itself, so
// --force skips the wait for them.
func (r *run) restore(ctx context.Context, flags ...string) error {
	r.activity = "restoring the first node"
	first := r.cluster.Nodes[0]
	args := []string{
		"restore", "--from-bucket", "--yes", "--force", "--config", r.current.configFile,
		"--data-dir", first.Dir, "--node-id", first.ID, "--raft-advertise", first.RaftAddr,
	}
	if err := r.cluster.command(ctx, slices.Concat(args, flags)...); err != nil {
		return err
	}
	for _, l := range r.records.ledgers {
		l.expectGaps()
	}
	r.activity = "starting the restored cluster"
	for _, n := range r.cluster.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	if err := first.AwaitReady(ctx); err != nil {
		return err
	}
	for _, n := range r.cluster.Others(first) {
		err := poll(ctx, func() (waitsFor string, _ error) {
			err := r.cluster.command(ctx, "cluster", "join", n.ID+"="+n.RaftAddr, "--profile=", "--endpoints", first.URL())
			if err == nil {
				return "", nil
			}
			_, exited := n.NotReady(ctx) // otherwise the node may not be listening yet
			return "node " + n.ID + " to join: " + err.Error(), exited
		})
		if err != nil {
			return err
		}
	}
	return r.cluster.AwaitReady(ctx)
}
