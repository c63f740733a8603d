package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/archive/liveness"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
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

// checkClaim rejects a claim on a store that shows no sign of being this cluster's, if that would end another cluster or the store
// lacks this one's objects. In the second case the cluster would look healthy, while no consumer could read those records. Only
// the operator can tell a mistyped prefix from a lost bucket.
func (s *Server) checkClaim(ctx context.Context, r *api.ArchiveClaimRequest) (api.ClaimedObjects, error) {
	found, writers, err := s.lookUpObjects(ctx)
	if r.Force {
		return found, nil // also if the objects could not be looked up
	}
	if err != nil {
		return found, archiveError(err)
	}
	owners, err := archive.Owners(ctx, s.observed)
	if err == nil {
		err = s.rejectCopy(ctx, s.observed, owners)
	}
	if errors.Is(err, errLacksClaim) {
		return found, ops.Errorf(ops.InvalidRequest, "%v", err)
	}
	if err != nil || hasClaim(owners, s.clusterID()) {
		return found, archiveError(err)
	}
	location, lineage := cmp.Or(s.config.storeLocation(), "the leader's object store"), s.node.Lineage()
	ancestors := slices.DeleteFunc(slices.Clone(writers), func(writer string) bool { return writer == s.clusterID() })
	switch owner := currentOwner(owners); {
	case owner != "" && !mayReplace(lineage, owners, ancestors, found):
		return found, ops.Errorf(ops.InvalidRequest, "cluster %s owns %s, and nothing shows that this cluster was restored from it: "+
			"correct the object.store.* settings, the prefix included, and restart the nodes; to end that cluster permanently, run "+
			"cpnode archive claim --force", owner, location)
	case owner != "" && lineage.Archive == store.ArchiveReadOnly:
		return found, s.checkOwnerIsDown(ctx, owner)
	case owner != "", found.Missing == 0, lineage.Archive != store.ArchiveOwned && found.Missing < found.Checked:
		return found, nil // a stale backup lacks some objects
	}
	return found, ops.Errorf(ops.InvalidRequest, "%s is missing %d of the %d objects that were looked up (the state refers to %d), and "+
		"has no claim of this cluster: correct the object.store.* settings, the prefix included, and restart the nodes; if the "+
		"bucket was lost, run cpnode archive claim --force, and then cpnode check --objects to list the lost records",
		location, found.Missing, found.Checked, found.Needed)
}

// mirroredCluster returns the cluster that a read-only cluster's claim replaces, if the prefix is a mirror's copy of that cluster.
func (s *Server) mirroredCluster(ctx context.Context) (none api.MirroredCluster, _ error) {
	if s.node.Lineage().Archive != store.ArchiveReadOnly {
		return none, nil
	}
	owners, err := archive.Inspect(ctx, s.observed)
	owners = slices.DeleteFunc(owners, func(o archive.Summary) bool { return o.ClusterID == s.clusterID() }) // of an interrupted claim
	if n := len(owners); n > 0 && owners[n-1].Copy != nil {
		return api.MirroredCluster{ClusterID: owners[n-1].ClusterID, Source: owners[n-1].Copy.Source}, nil
	}
	return none, archiveError(err)
}

// checkOwnerIsDown keeps the claim of a read-only cluster, which may be a drill, from ending an owner that is running.
func (s *Server) checkOwnerIsDown(ctx context.Context, owner string) error {
	const askTimeout = 3 * time.Second
	activity, err := archive.ActivityOf(ctx, s.observed, owner)
	if err != nil {
		return archiveError(err)
	}
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var self raftnode.Peer // with the address that it advertises
	for _, member := range s.node.Status().Peers {
		if member.ID == s.config.Node.NodeID {
			self = member
		}
	}
	options, err := s.peerOptions(self)
	if err != nil {
		return archiveError(err)
	}
	check := liveness.Check{Cluster: owner, Nodes: activity.Nodes, Peer: options}
	running, isRunning := errors.AsType[*liveness.RunningError](check.Run(asking))
	if isRunning {
		return ops.Errorf(ops.InvalidRequest, "cluster %s owns the prefix and is running at %s: stop that cluster first, or end it "+
			"permanently with cpnode archive claim --force", owner, running.Addr)
	}
	// The owner may run in a network that this node cannot reach. A roll call would take longer than a request may.
	isRecent, err := liveness.HasRecentSignOfLife(ctx, s.observed, owner)
	if isRecent {
		return ops.Errorf(ops.InvalidRequest, "cluster %s owns the prefix, and was running within the last ten minutes: stop that "+
			"cluster and wait, or end it permanently with cpnode archive claim --force", owner)
	}
	return archiveError(err)
}

// mayReplace reports whether the store is the cluster's, or its owner the cluster's ancestor, as far as the state can tell. writers
// are the other clusters that wrote its records.
func mayReplace(lineage store.Lineage, owners []archive.Owner, writers []string, found api.ClaimedObjects) bool {
	owner := currentOwner(owners)
	hasAllObjects := found.Checked > 0 && found.Missing == 0 // so the prefix is not mistyped
	if hasAllObjects || slices.Contains(writers, owner) {
		return true
	}
	// A restored cluster records whichever owner it finds, also on a wrong prefix. Only its objects can contradict that.
	foreign := len(writers) > 0 && found.Missing == found.Checked && !hasClaim(owners, writers...)
	return lineage.Origin().ClusterID == owner && !foreign
}

func hasClaim(owners []archive.Owner, clusters ...string) bool {
	return slices.ContainsFunc(owners, func(o archive.Owner) bool { return slices.Contains(clusters, o.ClusterID) })
}

// currentOwner is empty if the prefix is free.
func currentOwner(owners []archive.Owner) string {
	if len(owners) == 0 {
		return ""
	}
	return owners[len(owners)-1].ClusterID
}

// checkAbandon keeps a node that has rejected its store from becoming ready on it: without an archive it looks for no claim.
// Any other node may abandon, whatever its store does, because that is the way out of a failing archive.
func (s *Server) checkAbandon(ctx context.Context) error {
	if err := s.ownStore.await(ctx); !errors.Is(err, errLacksClaim) {
		return ctx.Err()
	}
	err := s.findClaim(ctx) // the verdict may be older than a claim
	if errors.Is(err, errLacksClaim) {
		return ops.Errorf(ops.InvalidRequest, "the archive is not abandoned, because %v", err)
	}
	return archiveError(err)
}

// lookUpObjects counts the missing ones among the oldest objects that batches refer to, and names the clusters that wrote
// them or the inline records among them.
func (s *Server) lookUpObjects(ctx context.Context) (found api.ClaimedObjects, writers []string, _ error) {
	var keys []string
	err := s.viewState(ctx, func(tx *store.ReadTx) error {
		found.Needed = tx.Meta().Totals.FilesUploaded
		return tx.Files(0, func(f *store.File) bool {
			if cluster, isBrokerKey := ops.ClusterOfKey(f.ObjectKey); isBrokerKey && !slices.Contains(writers, cluster) {
				writers = append(writers, cluster)
			}
			if f.State == store.FileUploaded {
				keys = append(keys, f.ObjectKey)
			}
			return int64(len(keys)) < min(found.Needed, claimSample)
		})
	})
	if err != nil {
		return found, nil, err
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
	return found, writers, err
}
