package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// claimSample bounds the objects that are looked up, so that a claim fits into one request.
	claimSample  = 1000
	claimLookups = 64 // at a time
)

// storeLocation names the bucket or directory, and the prefix. It is empty for the store of an embedding program.
func (c *Config) storeLocation() string {
	if c.Objects != nil {
		return ""
	}
	named := c.namedStore()
	return cmp.Or(named.S3.Bucket, named.Directory) + "/" + named.Prefix
}

// checkClaim rejects a claim on a store that shows no sign of being this cluster's, and lacks its objects. After such a claim
// the cluster would look healthy, while no consumer could read those records. Only the operator can tell a mistyped prefix
// from a lost bucket.
func (s *Server) checkClaim(ctx context.Context, r *api.ArchiveClaimRequest) (api.ClaimedObjects, error) {
	found, err := s.lookUpObjects(ctx)
	if r.Force {
		return found, nil // also if the objects could not be looked up
	}
	if err != nil || found.Missing == 0 {
		return found, archiveError(err)
	}
	owners, err := archive.Owners(ctx, s.observed)
	if err != nil || s.recognizesStore(owners, found) {
		return found, archiveError(err)
	}
	return found, ops.Errorf(ops.InvalidRequest, "%s lacks %d of the %d objects that were looked up (the state refers to %d), "+
		"and has no claim of this cluster: correct the object.store.* settings, the prefix included, and restart the nodes; "+
		"if the bucket was lost, run cpnode archive claim --force, and then cpnode check --objects to list the lost records",
		cmp.Or(s.config.storeLocation(), "the leader's object store"), found.Missing, found.Checked, found.Needed)
}

// recognizesStore reports whether a store that lacks some objects is the cluster's all the same, as after the restore of a
// stale backup.
func (s *Server) recognizesStore(owners []archive.Owner, found api.ClaimedObjects) bool {
	lineage := s.node.Lineage()
	known := []string{s.clusterID(), lineage.Origin().ClusterID}
	if slices.ContainsFunc(owners, func(o archive.Owner) bool { return slices.Contains(known, o.ClusterID) }) {
		return true
	}
	return lineage.Archive != store.ArchiveOwned && found.Missing < found.Checked
}

// lookUpObjects counts the missing ones among the oldest objects that batches refer to.
func (s *Server) lookUpObjects(ctx context.Context) (found api.ClaimedObjects, _ error) {
	var keys []string
	err := s.viewState(ctx, func(tx *store.ReadTx) error {
		found.Needed = tx.Meta().Totals.FilesUploaded
		return tx.Files(0, func(f *store.File) bool {
			if f.State == store.FileUploaded {
				keys = append(keys, f.ObjectKey)
			}
			return int64(len(keys)) < min(found.Needed, claimSample)
		})
	})
	if err != nil {
		return found, err
	}
	var checked, missing atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(claimLookups)
	for _, key := range keys {
		group.Go(func() error {
			if _, err := s.objects.Stat(ctx, key); errors.Is(err, objectstore.ErrNotFound) {
				missing.Add(1)
			} else if err != nil {
				return err
			}
			checked.Add(1)
			return nil
		})
	}
	err = group.Wait()
	found.Checked, found.Missing = checked.Load(), missing.Load()
	return found, err
}
