package compaction

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/runner"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// step injects a fault, and reports whether it hit what it aims at.
type step func(*round, context.Context) (hit bool)

// aimed is one of this workload's own faults, whose hits are counted.
func aimed(name string, inject step) runner.Fault {
	return runner.Own(name, func(r *round, ctx context.Context) {
		r.tally(name, inject(r, ctx))
		r.meter.sample(ctx, r.Cluster)
	})
}

// role chooses the compactor that a fault waits for.
type role func(worker, leader *localcluster.Node) bool

func anywhere(_, _ *localcluster.Node) bool             { return true }
func onLeader(worker, leader *localcluster.Node) bool   { return worker == leader }
func onFollower(worker, leader *localcluster.Node) bool { return worker != leader }

// catch holds the next compactor between its put and its swap. If it lacks the role, the leadership is moved.
func (r *round) catch(ctx context.Context, has role) (held put, leader *localcluster.Node, release func()) {
	held, release = r.bucket.catch(ctx, func(put) bool { return true }, func() {})
	r.meter.sample(ctx, r.Cluster)
	must.Retry(ctx, "the leadership to move", func() {
		leader = must.Get(r.Cluster.Leader(ctx))
		for _, i := range r.Random.Perm(len(r.Nodes)) {
			if n := r.Nodes[i]; !has(held.node, leader) && has(held.node, n) {
				must.Get(r.Control.ClusterTransfer(ctx, &api.ClusterTransferRequest{NodeID: n.ID}))
				leader = n
			}
		}
	})
	return held, leader, release
}

// awaitPass calls start, and waits until a pass over a log has ended since.
func (r *round) awaitPass(ctx context.Context, p partition, start func()) {
	before := r.describe(ctx, p).CompactedAt
	start()
	must.Do(localcluster.Within(ctx, passPatience, "a pass over "+p.String(), func() (bool, error) {
		must.Sleep(ctx, 50*time.Millisecond)
		return r.describe(ctx, p).CompactedAt != before, nil
	}))
}

// calm lets the load run for two passes.
func (r *round) calm(ctx context.Context) bool {
	for range 2 {
		r.awaitPass(ctx, r.logs[plainLog], func() {})
	}
	return true
}

// swapped is how many bytes of an object a node's state refers to.
func (r *round) swapped(ctx context.Context, at *localcluster.Node, key string) (bytes int64) {
	client := must.Get(api.NewClient(api.DefaultClientConfig(at.URL())))
	defer client.Close()
	for _, p := range r.logs {
		found := must.Get(client.FindBatches(ctx, p.rowsFrom(0), api.Stale())).Responses[0]
		if found.Error == ops.OffsetOutOfRange {
			found = must.Get(client.FindBatches(ctx, p.rowsFrom(found.LogStartOffset), api.Stale())).Responses[0]
		}
		for _, row := range found.Batches {
			if row.ObjectKey == key {
				bytes += row.ByteSize
			}
		}
	}
	return bytes
}

// killWorker leaves an orphan, and passes that another broker must take over.
func (r *round) killWorker(ctx context.Context) bool {
	held, _, release := r.catch(ctx, anywhere)
	defer release()
	held.node.Kill()
	must.Do(r.Cluster.Start(ctx))
	hit := r.swapped(ctx, held.node, held.key) == 0
	if _, err := r.bucket.objects.Stat(ctx, held.key); hit && err == nil {
		r.orphaned = append(r.orphaned, held.key)
	}
	return hit
}

// killLeader has a follower's swap meet an election.
func (r *round) killLeader(ctx context.Context) bool {
	held, leader, release := r.catch(ctx, onFollower)
	hit := r.swapped(ctx, leader, held.key) == 0
	leader.Kill()
	release()
	must.Do(r.Cluster.Start(ctx))
	return hit
}

// betweenEntries kills the leader when a part of a swap is applied. It applies entries late, so that followers show that part
// before it logs the next. A swap of one entry is let go.
func betweenEntries(worker role) step {
	return func(r *round, ctx context.Context) bool {
		const attempts = 5
		for range attempts {
			held, leader, release := r.catch(ctx, worker)
			follower := r.Cluster.Others(leader)[0]
			must.Do(cluster.Delay(leader, cluster.Delays{Apply: 400 * time.Millisecond}))
			release()
			var part int64
			_ = localcluster.Within(ctx, 3*time.Second, "the swap", func() (bool, error) { // it may be refused
				part = r.swapped(ctx, follower, held.key)
				return part > 0, nil
			})
			kills := part > 0 && part < held.size
			if kills {
				leader.Kill()
				part = r.swapped(ctx, follower, held.key)
			}
			must.Do(cluster.Delay(leader, cluster.Delays{}))
			must.Do(r.Cluster.Start(ctx))
			if kills {
				return part < held.size
			}
		}
		return false
	}
}

// refusals reports whether a node's compactor is refused soon after start.
func refusals(ctx context.Context, n *localcluster.Node, start func()) bool {
	const name = "cpnode_compactor_batches_refused_total"
	before := must.Get(n.Metrics(ctx))[name]
	start()
	return localcluster.Within(ctx, 5*time.Second, "a refusal",
		func() (bool, error) { return must.Get(n.Metrics(ctx))[name] > before, nil }) == nil
}

// lateSwap pauses a compactor until its lease is over.
func (r *round) lateSwap(ctx context.Context) bool {
	held, _, release := r.catch(ctx, anywhere)
	return refusals(ctx, held.node, func() {
		must.Do(held.node.Pause())
		release()
		must.Sleep(ctx, ops.CompactionLeaseMs*time.Millisecond+time.Duration(1+r.Random.IntN(4))*time.Second)
		must.Do(held.node.Resume())
	})
}

// trash has a swap arrive while the topics are deleted, and then undeletes them. The writers go on trying.
func (r *round) trash(ctx context.Context) bool {
	held, _, release := r.catch(ctx, anywhere)
	hit := refusals(ctx, held.node, func() {
		for _, p := range r.logs {
			r.trashTopic(ctx, p, false)
		}
		release()
	})
	for _, p := range r.logs {
		must.Retry(ctx, "topic "+p.topic+" to be undeleted", func() {
			response := must.Get(r.Control.UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: p.id}))
			must.Hold(response.Error == ops.None, "%s: %s", response.Error, response.Message)
		})
	}
	return hit
}

// slowPuts lets gathering, merging and retention overtake passes.
func (r *round) slowPuts(ctx context.Context) bool {
	const delay = 2 * time.Second
	var delayed atomic.Bool
	r.bucket.server.SetHook(func(request s3sim.Request) (f s3sim.Fault) {
		if request.Method == http.MethodPut && strings.Contains(request.Key, compactedFolder) {
			f.Delay = delay
			delayed.Store(true)
		}
		return f
	})
	defer r.bucket.server.SetHook(nil)
	_, _, release := r.catch(ctx, anywhere)
	release()
	must.Sleep(ctx, 4*delay)
	return delayed.Load()
}

// lag has a follower's readers and its compactor see a state whose objects others have replaced and deleted.
func (r *round) lag(ctx context.Context) bool {
	const behind = 5 * time.Second
	held, _, release := r.catch(ctx, onFollower)
	before := r.meter.sample(ctx, r.Cluster)[passes]
	must.Do(cluster.Delay(held.node, cluster.Delays{Apply: behind}))
	release()
	must.Sleep(ctx, 2*behind)
	hit := r.meter.sample(ctx, r.Cluster)[passes] > before
	must.Do(cluster.Delay(held.node, cluster.Delays{}))
	return hit
}

// toleratedSkew lies between the clocks of two leaders under nemesis.KindClock.
const toleratedSkew = 6 * time.Second

// Meet implements runner.Target. The fault begins during a pass.
func (r *round) Meet(ctx context.Context, fault string) {
	_, _, release := r.catch(ctx, anywhere)
	time.AfterFunc(time.Duration(r.Random.IntN(50))*time.Millisecond, release)
	begin := time.Now()
	if fault == nemesis.KindClock {
		defer r.record(func(h *verify.History) {
			h.Skews = append(h.Skews, verify.Skew{Begin: begin, End: time.Now(), By: toleratedSkew})
		})
	}
	r.Inject(ctx, fault)
	r.meter.sample(ctx, r.Cluster)
}
