package sim

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/test/framework/must"
)

// replicaForwards is the Arg of a BucketReplica whose two buckets forward GET and HEAD of missing objects to each other.
const replicaForwards = 1

// leadToReplica has the endpoints of some machines lead to a copy of the bucket. It also plays the operator, who copies back exactly the
// objects that the status names. So the final reads fail if the status has missed one.
func (n *nemesis) leadToReplica(ctx context.Context, f Fault, victims []*machine) {
	replica, err := n.bucket.Replicate(ctx)
	if err != nil {
		n.fail("the bucket cannot be replicated: %v", err)
		return
	}
	if f.Arg == replicaForwards {
		n.reach(readsForwarded)
		defer replica.Forward()() // the operator then removes the replica
	}
	copyBack := func(keys []string) {
		if err := replica.CopyBack(ctx, keys); err != nil {
			n.fail("objects cannot be copied from the replica: %v", err)
		}
	}
	if f.Node == All { // the cluster has moved, and the operator moves it back
		defer func() { copyBack(replica.Uploads()) }()
	}
	for _, m := range victims {
		defer m.bucket.Load().Inject(simbucket.Fault{Replica: replica})()
	}
	for end := time.Now().Add(f.For); time.Now().Before(end) && sleep.For(ctx, time.Second) == nil; {
		status := n.status(ctx)
		for _, stranded := range status.StrandedObjects {
			n.reach(strandedNamed)
			copyBack(stranded.Keys)
		}
		for _, m := range victims {
			first := replica.FirstUpload(m.bucket.Load())
			isOverdue := f.Node != All && !first.IsZero() && time.Since(first) > outlier.MaxPause
			if isOverdue && slices.ContainsFunc(status.Brokers, func(b api.BrokerStatus) bool { return b.Name == m.name && !b.Fenced }) {
				n.fail("%s is in service %s after its first upload to the replica", m.name, time.Since(first))
				return
			}
		}
	}
}

// status is empty during an election.
func (n *nemesis) status(ctx context.Context) *api.ClusterStatusResponse {
	status := &api.ClusterStatusResponse{}
	if leader := n.leader(); leader != nil {
		_ = must.Try(func() { status = must.Get(leader.up().plane.ClusterStatus(ctx, &api.ClusterStatusRequest{})) })
	}
	return status
}
