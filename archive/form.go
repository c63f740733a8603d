package archive

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// formRecheck is the minimum time between two listings by an empty node that is waiting to form a cluster.
const formRecheck = 2 * time.Second

// MayForm returns a function for raftnode.Config.MayForm that prevents empty nodes from forming a cluster on an owned prefix. Such nodes
// have most likely lost their disks, and the new cluster would know nothing of the existing data. The function reuses its last result for
// formRecheck. When first allowing a cluster, the function warns if the prefix already contains other objects.
func MayForm(objects objectstore.Store, logger *slog.Logger) func(context.Context) error {
	var refusal error
	var checked time.Time
	var warned sync.Once
	return func(ctx context.Context) error {
		if time.Since(checked) >= formRecheck {
			if refusal, checked = mayForm(ctx, objects), time.Now(); refusal == nil {
				warned.Do(func() { warnOfObjects(ctx, objects, logger) })
			}
		}
		return refusal
	}
}

// mayForm returns an error unless the object store shows that the prefix has no owner.
func mayForm(ctx context.Context, objects objectstore.Store) error {
	owners, err := Owners(ctx, objects)
	if err != nil {
		return problem.WaitingForStore.Errorf("a new cluster forms only once the object store shows that its prefix has no owner: %w", err)
	}
	if len(owners) == 0 {
		return nil
	}
	owner := owners[len(owners)-1]
	return &problem.Error{Code: problem.PrefixOwned, Owner: owner.ClusterID, Err: describeOwner(ctx, objects, owner)}
}

// describeOwner returns an error that tells the operator of an empty node which cluster owns the prefix, and what to do.
func describeOwner(ctx context.Context, objects objectstore.Store, owner Owner) error {
	if copied, _ := copyOf(ctx, layout.Bucket{Objects: objects}, layout.Owner(owner)); copied != nil { // an error only affects the wording
		return fmt.Errorf("this node is empty, but cluster %s owns its object store prefix, which is a mirror's copy of %s: "+
			"to join that cluster, give this node its object store; to fail over, stop this node, empty its data directory and run "+
			"cpnode restore --from-bucket; or set another object.store.prefix for a new cluster",
			owner.ClusterID, cmp.Or(copied.Source, "that cluster's bucket"))
	}
	return fmt.Errorf("this node is empty, but cluster %s owns its object store prefix: "+
		"if that cluster still runs, list its current nodes in peers; if it has lost its disks, stop this node, empty its data "+
		"directory and run cpnode restore --from-bucket, or set restore.cluster.id to its ID; "+
		"or set another object.store.prefix for a new cluster", owner.ClusterID)
}

// warnOfObjects logs a warning if the prefix contains any object outside the archive.
func warnOfObjects(ctx context.Context, objects objectstore.Store, logger *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, layout.RequestTimeout)
	defer cancel()
	_ = objects.List(ctx, "", "", func(o objectstore.Object) bool { // an error only suppresses the warning
		if !ops.IsArchiveKey(o.Key) {
			logger.Warn("forming a new cluster on an object store prefix that already holds objects; they are not part of it", "example", o.Key)
		}
		return ops.IsArchiveKey(o.Key)
	})
}
