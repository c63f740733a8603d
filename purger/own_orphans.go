package purger

import (
	"context"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/storeio/scratchkey"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// OwnOrphans tells an OrphanScanner which orphans to delete: those that this cluster's brokers and workers have written.
type OwnOrphans struct {
	// Age is how old an orphan must be before it is deleted, at most OrphanAge. A commit that takes longer is rejected.
	Age time.Duration
	// ClusterID returns the id of this cluster.
	ClusterID func() string
	// MayDelete is called before each page of deletions. An error says why the cluster must not delete anything now.
	// Objects modified before sinceMs are kept, because the state may be a restored copy that never had their files.
	MayDelete func(context.Context) (sinceMs int64, err error)
}

// DeleteOwn makes the scanner delete the cluster's own orphans. It must be called before the scanner runs.
func (s *OrphanScanner) DeleteOwn(own OwnOrphans) { s.own = &own }

// isDueForDeletion reports whether an orphan is provably this cluster's and old enough. The proof is its key: only
// cpnode makes keys of that shape with this cluster's id.
func (s *OrphanScanner) isDueForDeletion(o Finding, now time.Time) bool {
	if s.own == nil {
		return false
	}
	key, isScratch := strings.CutSuffix(o.ObjectKey, scratchkey.Suffix)
	age := s.own.Age
	// A long compaction pass still needs its scratch objects, so they always get the full day.
	if isScratch {
		age = OrphanAge
	}
	cluster, isBrokerKey := ops.ClusterOfKey(key)
	isOwn := isBrokerKey && cluster == s.own.ClusterID()
	isOld := o.ModifiedAt < now.Add(-age).UnixMilli()
	return isOwn && isOld && s.worker.KnowsAge(age)
}

// deleteOwn fences and deletes the given orphans, if MayDelete permits it. It calls found for each object that is still
// an orphan, whether or not it was deleted.
func (s *OrphanScanner) deleteOwn(ctx context.Context, orphans []Finding, found func(Finding)) error {
	if len(orphans) == 0 {
		return nil
	}
	sinceMs, err := s.own.MayDelete(ctx)
	if err != nil {
		s.worker.Logger.Info("orphaned objects are not deleted", "objects", len(orphans), "reason", err)
		for _, o := range orphans {
			found(o)
		}
		return ctx.Err()
	}
	var page []objectstore.Object
	for _, o := range orphans {
		if o.ModifiedAt < sinceMs {
			found(o)
			continue
		}
		page = append(page, objectstore.Object{Key: o.ObjectKey, Size: o.Size, ModifiedAt: time.UnixMilli(o.ModifiedAt)})
	}
	// Invariant: an object is deleted only after a log entry has found no file with its key and has fenced the key. A commit
	// before that entry keeps the object, and one after it is rejected. Neither the age nor the earlier look-up makes the
	// deletion safe: the commit of an object of any age may still be in progress.
	return newFinder(s.objects, s.index, OrphanOptions{Delete: true, Found: found}).lookUpPage(ctx, page)
}
