package storehealth

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// A roll call finds out through the object store alone whether a cluster still has a running node, even one that is idle
// or has no quorum. The caller puts an object, and any node of that cluster deletes it.

// In probe intervals: each node looks twice while the caller waits.
const (
	rollCallPoll = 2
	rollCallWait = 5
)

func rollCallKey(cluster string) string { return storeprobe.Prefix + "roll-call-" + cluster }

// CallRoll reports whether a node of the cluster has responded, or another caller has begun a roll call meanwhile.
func CallRoll(ctx context.Context, objects objectstore.Store, cluster string, interval time.Duration) (responded bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, rollCallWait*interval+3*storeprobe.RequestTimeout)
	defer cancel()
	key, token := rollCallKey(cluster), rand.Text()
	if err := objects.Put(ctx, key, strings.NewReader(token), int64(len(token))); err != nil {
		return false, err
	}
	// Reading throughout keeps an outage of the store from passing for the cluster's silence.
	for range rollCallWait {
		if err := sleep.For(ctx, interval); err != nil {
			return false, err
		}
		found, err := storeprobe.Read(ctx, objects, key)
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
			return false, err
		}
		if found != token {
			return true, nil
		}
	}
	return false, objects.Delete(ctx, []string{key})[0]
}

// RespondToRollCalls responds for the node's cluster until ctx ends.
func (m *Monitor) RespondToRollCalls(ctx context.Context, node *raftnode.Node) {
	for sleep.For(ctx, rollCallPoll*m.Interval) == nil {
		if cluster := node.Status().ClusterID; cluster != "" && m.mayWrite() {
			m.respond(ctx, rollCallKey(cluster))
		}
	}
}

func (m *Monitor) respond(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	if _, err := storeprobe.Read(ctx, m.Objects, key); err != nil { // the probes report a failing store
		return
	}
	m.Logger.Warn("an empty node on this object store prefix has this running cluster as its restore.cluster.id")
	if err := m.Objects.Delete(ctx, []string{key})[0]; err != nil {
		m.Logger.Error("that node could not be told that this cluster is running: stop it", "error", err)
	}
}
