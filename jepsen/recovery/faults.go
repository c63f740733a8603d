package recovery

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The faults in this file hit the archive while it is written. The disks are lost once it has caught up.

func (s *scenario) healAndLoseDisks(ctx context.Context) {
	g := s.current
	if s.bucket.s3 != nil {
		s.bucket.s3.SetHook(nil)
	}
	must.Do(g.Start(ctx))
	index := g.load.index()
	must.Await(ctx, "the archive to catch up", func() bool {
		status := g.status(ctx).Archive
		// A new leader may notice before a replay does, and then stops archiving.
		must.Hold(!strings.Contains(status.Problem, "missing from this cluster's log"), "%s: %s", wrongReplay, status.Problem)
		return status.Problem == "" && status.ArchivedIndex > int64(index)
	})
	s.loseDisks(ctx)
}

// strandLeader leaves the leader with entries that are never committed.
func (s *scenario) strandLeader(ctx context.Context) {
	g := s.current
	leader := must.Get(g.Leader(ctx))
	for _, n := range g.Others(leader) {
		n.Kill()
	}
	must.Await(ctx, "the leader to step down", func() bool { return must.Get(leader.Metrics(ctx))["cpnode_raft_leader"] == 0 })
	must.Sleep(ctx, interval) // for its last put, if it has one
	leader.Kill()
	for _, n := range g.Others(leader) {
		must.Do(n.Start())
	}
	must.Get(g.Leader(ctx))
	g.load.advance(ctx, 20)
	s.healAndLoseDisks(ctx)
}

// jumpClocks offers the leadership to a node that is an hour ahead. Then all clocks are ahead by more than the
// window, and jump back.
func (s *scenario) jumpClocks(ctx context.Context) {
	must.Hold(must.Get(cluster.HasFaults(s.Binary())), "the binary was built without the tag %s", cluster.FaultsTag)
	g := s.current
	g.disturbed = true
	early := g.Others(must.Get(g.Leader(ctx)))[0]
	early.Kill()
	cluster.SkewClock(early, time.Hour)
	must.Do(early.Start())
	g.load.advance(ctx, 30)
	_, _ = g.client.ClusterTransfer(ctx, &api.ClusterTransferRequest{NodeID: early.ID}) // it may be refused
	g.load.advance(ctx, 30)
	const lasts = 4 * time.Second
	for _, n := range g.Nodes {
		n.Kill()
		cluster.SkewClockFor(n, window+time.Second, lasts)
	}
	must.Do(g.Start(ctx))
	must.Sleep(ctx, lasts)
	s.healAndLoseDisks(ctx)
}

// disturbPuts fails every other put of the archive. Then a segment of a killed leader arrives after those of the next.
func (s *scenario) disturbPuts(ctx context.Context) {
	g, failures := s.current, []s3sim.Fault{refused, {Drop: true}, {Status: http.StatusForbidden}}
	var failed atomic.Int64
	s.bucket.s3.SetHook(func(r s3sim.Request) s3sim.Fault {
		if !archivePut("")(r) || rand.IntN(2) == 0 {
			return granted
		}
		return failures[int(failed.Add(1))%len(failures)]
	})
	must.Await(ctx, "puts to fail", func() bool { return failed.Load() >= int64(2*len(failures)) })
	late := s.bucket.hold(archivePut("/segments/"))
	late.await(ctx, 1, "a segment")
	g.killLeader(ctx)
	s.bucket.s3.SetHook(nil)
	must.Retry(ctx, "the next leader's segment", func() { must.Do(cluster.RunWorker(ctx, g.client, "archiver")) })
	late.release(granted)
	s.healAndLoseDisks(ctx)
}

// killAtFloor kills the leader before the floor's put, after it, and around its commit.
func (s *scenario) killAtFloor(ctx context.Context) {
	g := s.current
	for _, outcome := range []s3sim.Fault{refused, granted} {
		put := s.bucket.hold(archivePut("/floors/"))
		put.await(ctx, 1, "the put of a floor")
		g.killLeader(ctx)
		put.release(outcome)
		must.Do(g.Start(ctx))
	}
	var wasPut atomic.Bool
	look := s.bucket.hold(func(r s3sim.Request) bool {
		wasPut.CompareAndSwap(false, archivePut("/floors/")(r))
		return wasPut.Load() && r.Method == http.MethodGet && strings.HasSuffix(r.Key, "/ended")
	})
	look.await(ctx, 1, "the look for the end")
	leader := must.Get(g.Leader(ctx))
	look.release(granted)
	must.Sleep(ctx, time.Duration(s.Random.IntN(20))*time.Millisecond)
	leader.Kill()
	s.healAndLoseDisks(ctx)
}

// outage fails all gets and puts until Raft has dropped entries that the archive lacks. The hole must not be skipped,
// and the leader is killed inside the base that closes it.
func (s *scenario) outage(ctx context.Context) {
	const trailing = 64
	g := s.current
	g.disturbed = true
	g.Flags = append(g.Flags, "--raft.trailing.logs", "64", "--raft.snapshot.threshold", "16", "--raft.snapshot.interval.ms", "200")
	for _, n := range g.Nodes { // Close would also end the network between them
		n.Kill()
	}
	must.Do(g.Start(ctx))
	s.bucket.s3.SetHook(func(s3sim.Request) s3sim.Fault { return refused })
	g.load.advance(ctx, 3*trailing)
	g.killLeader(ctx) // it has the entries in memory
	manifest := s.bucket.hold(archivePut("/complete-"))
	must.Do(g.Start(ctx))
	manifest.await(ctx, 1, "a base after the outage")
	must.Await(ctx, "a segment after the hole", func() bool {
		listed := s.bucket.archiveOf(ctx, g.id)
		return listed.Tail > listed.Ranges[len(listed.Ranges)-1].Last
	})
	v, err := s.verify(ctx)
	must.Hold(err != nil, "%s: archive verify stops at index %d without a word", holeSkipped, v.Point.Index)
	must.Hold(strings.Contains(err.Error(), "has a hole"), "archive verify does not name the hole: %w", err)
	g.killLeader(ctx)
	manifest.release(refused)
	s.healAndLoseDisks(ctx)
}
