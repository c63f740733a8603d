package liveness

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

// A roll call determines, through the object store alone, whether a cluster still has a running node, even a node that is idle or has no
// quorum. The caller uploads an object, and any node of that cluster deletes the object.

// SignOfLifeInterval is how often the leader uploads the object at SignOfLifeKey.
const SignOfLifeInterval = 4 * time.Minute

// RollCallKey returns the key that the nodes of a cluster poll, and delete if the key exists.
func RollCallKey(cluster string) string { return storeprobe.Prefix + "roll-call-" + cluster }

// SignOfLifeKey returns the key of the object whose upload time shows that a cluster is running, even if the cluster is idle.
func SignOfLifeKey(cluster string) string { return storeprobe.Prefix + "alive-" + cluster }

// callRoll uploads the object of a roll call, and watches the object for the duration of wait. responded is true if a node has deleted the
// object, or another caller has replaced the object in the meantime.
func callRoll(ctx context.Context, objects objectstore.Store, cluster string, wait time.Duration) (responded bool, _ error) {
	const reads = 5
	ctx, cancel := context.WithTimeout(ctx, wait+3*storeprobe.RequestTimeout)
	defer cancel()
	key, token := RollCallKey(cluster), rand.Text()
	if err := objects.Put(ctx, key, strings.NewReader(token), int64(len(token))); err != nil {
		return false, err
	}
	// Read repeatedly, so that an outage of the store is not mistaken for a cluster that does not respond.
	for range reads {
		if err := sleep.For(ctx, wait/reads); err != nil {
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
