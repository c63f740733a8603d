package storehealth

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/health/outlier"
	"github.com/cpnode/cpnode/objectstore"
)

// How long the result of a listing test stays valid. listingsLagFor bounds the cost of tests on a store whose listings always lag.
// listingsCurrentFor is short, because a wrong result would isolate a process.
const (
	listingsCurrentFor = outlier.SickAfter
	listingsLagFor     = time.Minute
)

// listings uses LIST requests to decide whether an object that a node can read is really in the node's own bucket, and not read through
// from a replica. It is safe for concurrent use.
type listings struct {
	objects objectstore.Store
	prober  *prober

	mu                         sync.Mutex
	currentUntil, laggingUntil time.Time
}

// isInBucket reports whether an object that this node can read is stored in the node's own bucket. MinIO can serve a missing object from a
// replica, but does not list such an object, so a listing is the evidence. An unlisted object may also just be new, if the store's listings
// lag. So the result is false only if listings are known to be current, which the method l.test checks by uploading and listing a newer
// object. If listings lag or are denied, the successful read is the only evidence, and the result is true.
func (l *listings) isInBucket(ctx context.Context, key string) (bool, error) {
	l.mu.Lock()
	areCurrent := time.Now().Before(l.currentUntil)
	areLagging := time.Now().Before(l.laggingUntil)
	l.mu.Unlock()
	if areLagging {
		return true, nil
	}
	isListed, err := walk.IsListed(ctx, l.objects, key)
	if err != nil && objectstore.CauseOf(err) == objectstore.CauseDenied {
		return true, nil
	}
	if isListed || err != nil || areCurrent {
		return isListed, err
	}
	if areCurrent, err = l.test(ctx); err != nil || !areCurrent {
		return true, err
	}
	return walk.IsListed(ctx, l.objects, key) // the first listing may have been too early
}

// test determines whether the store's listings are current, by uploading an object and checking that the object is listed immediately. The
// result is cached. A node that may not write cannot run the test, and treats listings as lagging.
func (l *listings) test(ctx context.Context) (areCurrent bool, _ error) {
	if !l.prober.mayWrite() {
		return false, nil
	}
	key := l.prober.nextReadBackKey()
	defer storeprobe.Remove(ctx, l.objects, key)
	if err := storeprobe.Put(ctx, l.objects, key, smallBytes, outlier.Limit); err != nil {
		return false, err
	}
	areCurrent, err := walk.IsListed(ctx, l.objects, key)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if areCurrent {
		l.currentUntil = time.Now().Add(listingsCurrentFor)
	} else {
		l.laggingUntil = time.Now().Add(listingsLagFor)
	}
	return areCurrent, nil
}
