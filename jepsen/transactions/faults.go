package transactions

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// amidTransactions injects a fault while two more transactions are open in the sink. One is abandoned and must time out.
// The other one must commit afterwards, and all copiers must go on.
func (r *round) amidTransactions(ctx context.Context, inject func()) {
	abandoned := r.newProducer(ctx, 1+r.Random.IntN(2), "abandoned", "", r.sink, 2*time.Second)
	patient := r.newProducer(ctx, 1+r.Random.IntN(2), "patient", "", r.sink, longTimeout)
	must.Do(abandoned.write(ctx, 0))
	must.Do(patient.write(ctx, 1))
	inject()
	must.Do(patient.write(ctx, 2))
	patient.finish(ctx, commit)
	must.Do(r.awaitStable(ctx, r.sink, stallPatience))
	r.awaitCommits(ctx)
}

// Meet implements runner.Target.
func (r *round) Meet(ctx context.Context, fault string) {
	r.amidTransactions(ctx, func() { r.Inject(ctx, fault) })
}

// fault is one of this workload's own that comes amid transactions too.
func fault(name string, inject func(*round, context.Context)) runner.Fault {
	return runner.Own(name, func(r *round, ctx context.Context) { r.amidTransactions(ctx, func() { inject(r, ctx) }) })
}

// slowPuts makes uploads take longer than the copiers wait for a response.
func (r *round) slowPuts(ctx context.Context) {
	const delay = copierRequestTimeout + time.Second
	r.Bucket.SetHook(func(request s3sim.Request) (f s3sim.Fault) {
		if request.Method == http.MethodPut {
			f.Delay = delay
		}
		return f
	})
	defer r.Bucket.SetHook(nil)
	must.Sleep(ctx, delay)
}

// freezeCopiers stops half of the copiers for longer than their sessions and transactions last. They wake as zombies.
func (r *round) freezeCopiers(ctx context.Context) {
	for _, i := range r.Random.Perm(len(r.copiers))[:len(r.copiers)/2] {
		defer r.copiers[i].freeze()()
	}
	must.Sleep(ctx, copierTimeout+2*time.Second)
}

// fenceCopiers takes the copiers' transactional ids, as second instances of them would.
func (r *round) fenceCopiers(ctx context.Context) {
	for _, c := range r.copiers {
		r.newProducer(ctx, 1, c.id, "", r.sink, copierTimeout).close()
	}
}

// restore deletes all disks and restores the cluster from the bucket, at the same addresses. The copiers survive, and
// so do two producers of whose transactions the archive holds the first half.
func (r *round) restore(ctx context.Context) {
	var survivors []*producer
	for _, s := range r.newScenes(ctx, "restore") {
		p := s.copier(ctx, "p")
		must.Do(p.write(ctx, 0, 1))
		p.finish(ctx, commit)
		must.Do(p.write(ctx, 0))
		must.Do(p.sendOffsets(ctx))
		survivors = append(survivors, p)
	}
	r.stopReaders()
	archived := now()
	r.awaitArchive(ctx)
	r.Bucket.SetHook(func(request s3sim.Request) (f s3sim.Fault) {
		if request.Method == http.MethodPut && ops.IsArchiveKey(request.Key) {
			f.Status = http.StatusServiceUnavailable
		}
		return f
	})
	for _, p := range survivors {
		must.Do(p.write(ctx, 1))
	}
	lost := now()
	for _, n := range r.Nodes {
		n.Kill()
		must.Do(n.Wipe())
	}
	r.fenced("", lost)
	r.record(func(h *verify.History) { h.Losses = append(h.Losses, verify.Span{Begin: archived, End: now()}) })
	r.Bucket.SetHook(nil)
	r.restoreNodes(ctx)
	for _, p := range survivors {
		_ = p.end(ctx, commit)
		must.Do(r.awaitStable(ctx, p.out, endedPatience))
	}
	r.awaitCommits(ctx)
}

// awaitArchive waits until the archive holds all that was acknowledged before the call.
func (r *round) awaitArchive(ctx context.Context) {
	var index uint64
	must.Retry(ctx, "the applied index", func() { index = must.Get(r.Nodes[0].Ask(ctx)).AppliedIndex })
	must.Retry(ctx, "the archive to catch up", func() {
		archive := must.Get(r.Control.ClusterStatus(ctx, &api.ClusterStatusRequest{})).Archive
		must.Hold(archive.Problem == "" && archive.ArchivedIndex >= int64(index), "it is at %d of %d: %s",
			archive.ArchivedIndex, index, archive.Problem)
	})
}

// restoreNodes restores the first node, and has the others join it.
func (r *round) restoreNodes(ctx context.Context) {
	first := r.Nodes[0]
	// A restored node starts without peers. It needs them again when a later fault wipes it.
	defer func(peers []string) { first.Flags = peers }(first.Flags)
	first.Flags = nil
	args := strings.Fields("restore --from-bucket --yes --force --node-id " + first.ID + " --raft-advertise " + first.RaftAddr)
	must.Do(cluster.RunJSON(ctx, &struct{}{}, first.Binary, slices.Concat(args, []string{"--data-dir", first.Dir}, r.StoreFlags)...))
	for _, n := range r.Nodes {
		must.Do(n.Start())
	}
	must.Do(first.AwaitReady(ctx))
	r.Reconnect()
	for _, n := range r.Cluster.Others(first) {
		must.Retry(ctx, "node "+n.ID+" to join", func() {
			must.Get(r.Control.ClusterJoin(ctx, &api.ClusterJoinRequest{NodeID: n.ID, RaftAddr: n.RaftAddr}))
		})
	}
	must.Do(r.Cluster.AwaitReady(ctx))
	must.Retry(ctx, "three voters", func() {
		must.Hold(must.Get(r.Control.ClusterStatus(ctx, &api.ClusterStatusRequest{})).FailuresTolerated == 1, "some are learners")
	})
}
