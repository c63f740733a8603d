package api

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	// maxDrainWait exceeds the default of broker.drain.ms, and leaves time for the removal within a client's AttemptTimeout.
	maxDrainWait = 8 * time.Second
	drainPoll    = 100 * time.Millisecond
)

// clusterRemove removes a node from the Raft configuration. It drains the node's broker first, because a removed node gets no more log
// entries, and could only fail its clients.
func clusterRemove(ctx context.Context, e *Embedded, r *ClusterRemoveRequest) (*ClusterRemoveResponse, error) {
	drained, err := e.awaitDrain(ctx, r)
	if err != nil {
		return nil, err
	}
	if !drained && r.AwaitDrain {
		return &ClusterRemoveResponse{NodeID: r.NodeID, Draining: true}, nil
	}
	return &ClusterRemoveResponse{NodeID: r.NodeID}, e.node.Remove(ctx, r.NodeID, r.Force)
}

// awaitDrain asks the node's broker to drain, and polls until it has, or until maxDrainWait has passed.
func (e *Embedded) awaitDrain(ctx context.Context, r *ClusterRemoveRequest) (drained bool, err error) {
	for began := time.Now(); ; {
		drained, err = e.node.Retire(ctx, r.NodeID, r.Force)
		if drained || err != nil || time.Since(began) >= maxDrainWait {
			return drained, err
		}
		if err := sleep.For(ctx, drainPoll); err != nil {
			return false, err
		}
	}
}
