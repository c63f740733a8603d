package storehealth

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// A roll call determines, through the object store alone, whether a cluster still has a running node, even a node that is idle or has no
// quorum. The caller uploads an object, and any node of that cluster deletes the object.

// These durations are multiples of the probe interval, so each node polls twice while the caller waits.
const (
	rollCallPoll = 2
	rollCallWait = 5
)

func rollCallKey(cluster string) string { return storeprobe.Prefix + "roll-call-" + cluster }

// CallRoll determines, through the object store alone, whether a cluster still has a running node. CallRoll uploads an object that any
// running node of the cluster deletes, and polls for rollCallWait intervals. responded is true if a node has deleted the object, or another
// caller has replaced the object in the meantime.
func CallRoll(ctx context.Context, objects objectstore.Store, cluster string, interval time.Duration) (responded bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, rollCallWait*interval+3*storeprobe.RequestTimeout)
	defer cancel()
	key, token := rollCallKey(cluster), rand.Text()
	if err := objects.Put(ctx, key, strings.NewReader(token), int64(len(token))); err != nil {
		return false, err
	}
	// Read in every interval, so that an outage of the store is not mistaken for a cluster that does not respond.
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

// RespondToRollCalls responds to roll calls for the node's cluster until ctx ends. A roll call is an object that another process uploads to
// learn whether the cluster is running. The node responds by deleting the object.
func (m *Monitor) RespondToRollCalls(ctx context.Context, node *raftnode.Node) {
	for sleep.For(ctx, rollCallPoll*m.Interval) == nil {
		if cluster := node.Status().ClusterID; cluster != "" && m.mayWrite() {
			m.respond(ctx, rollCallKey(cluster))
		}
	}
}

// respond deletes the roll call object at key, if the object exists. An empty node uploads such an object before restoring this cluster
// from the store. The deletion shows the empty node that the cluster is still running.
func (m *Monitor) respond(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, storeprobe.RequestTimeout)
	defer cancel()
	if _, err := storeprobe.Read(ctx, m.Objects, key); err != nil { // the probes report a failing store
		return
	}
	m.Logger.Warn("an empty node on this object store prefix has this running cluster as its restore.cluster.id")
	if err := m.Objects.Delete(ctx, []string{key})[0]; err != nil {
		m.Logger.Error("cannot notify the empty node that this cluster is running; stop that node", "error", err)
	}
}
