package purger

import (
	"context"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/scratchkey"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// OwnOrphans tells an OrphanScanner which orphans to delete: those that this cluster's brokers and workers have written.
type OwnOrphans struct {
	// Age is how old they must be, at most OrphanAge. A commit that takes longer than that is rejected.
	Age time.Duration
	// ClusterID returns the id of this cluster.
	ClusterID func() string
	// MayDelete is called before each deletion. Its error says why the cluster must delete nothing now. Objects from before
	// sinceMs stay, because the state may be that of a copy which never knew them.
	MayDelete func(context.Context) (sinceMs int64, err error)
}

// DeleteOwn makes the scanner delete the cluster's own orphans. It must be called before the scanner runs.
func (s *OrphanScanner) DeleteOwn(own OwnOrphans) { s.own = &own }

// isDueForDeletion reports whether an orphan is provably this cluster's, and old enough. Only cpnode makes keys of that shape.
func (s *OrphanScanner) isDueForDeletion(o Finding, now time.Time) bool {
	if s.own == nil {
		return false
	}
	key, isScratch := strings.CutSuffix(o.ObjectKey, scratchkey.Suffix)
	age := s.own.Age
	if isScratch {
		age = OrphanAge
	}
	cluster, isBrokerKey := ops.ClusterOfKey(key)
	return isBrokerKey && cluster == s.own.ClusterID() && o.ModifiedAt < now.Add(-age).UnixMilli() && s.worker.KnowsAge(age)
}

// deleteOwn deletes orphans that are due, and tells found of each that is still an orphan.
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
	// deletion safe: the commit of an object of any age may still be on its way.
	return newFinder(s.objects, s.index, OrphanOptions{Delete: true, Found: found}).lookUpPage(ctx, page)
}
