package storehealth

import (
	"context"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/liveness"
	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/raftnode"
)

// The leader polls for a roll call twice per probe interval, and the other nodes at every followerPolls-th of those times.
const followerPolls = 4

// RollCallWait returns how long a roll call must last so that each node polls twice, for nodes with the given probe interval.
func RollCallWait(interval time.Duration) time.Duration { return 5 * interval }

// RespondToRollCalls shows a restore that the node's cluster is running, until ctx ends: see package liveness. The node deletes the object
// of a roll call, and the leader also uploads a sign of life regularly.
func (m *Monitor) RespondToRollCalls(ctx context.Context, node *raftnode.Node) {
	signedAt := time.Now()
	for poll := 1; sleep.For(ctx, m.Interval/2) == nil; poll++ {
		cluster := node.Status().ClusterID
		if cluster == "" || !m.mayWrite() {
			continue
		}
		if node.Leading() || poll%followerPolls == 0 {
			m.respond(ctx, liveness.RollCallKey(cluster))
		}
		if node.Leading() && time.Since(signedAt) >= liveness.SignOfLifeInterval {
			signedAt = time.Now()
			m.putSignOfLife(ctx, liveness.SignOfLifeKey(cluster))
		}
	}
}

// respond deletes the roll call object at key, if the object exists. A restore uploads such an object before replacing this cluster. The
// deletion shows the restore that the cluster is still running.
func (m *Monitor) respond(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	if _, err := storeprobe.Read(ctx, m.Objects, key); err != nil { // the probes report a failing store
		return
	}
	m.Logger.Warn("cpnode restore, or an empty node with restore.cluster.id, has tried to replace this running cluster")
	if err := m.Objects.Delete(ctx, []string{key})[0]; err != nil {
		m.Logger.Error("cannot notify the restore that this cluster is running; stop that restore", "error", err)
	}
}

func (m *Monitor) putSignOfLife(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	_ = m.Objects.Put(ctx, key, strings.NewReader("\n"), 1) // the probes report a failing store
}
