package archive

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
)

// ClaimFor claims the prefix for a cluster that was restored from a backup file and has not started yet, and ends all earlier owners. The
// cluster's first leader completes the takeover. ClaimFor fails if replaced is no longer the newest claim.
func ClaimFor(ctx context.Context, objects objectstore.Store, cluster string, replaced Owner) error {
	b := layout.Bucket{Objects: objects}
	owners, err := b.Owners(ctx)
	if err != nil {
		return err
	}
	if n := len(owners); n > 0 && owners[n-1] != layout.Owner(replaced) {
		return errOvertaken(owners[n-1].ClusterID)
	}
	now := time.Now()
	claim := layout.Claim{Format: layout.Format, ClaimedAt: now.UnixMilli(), LeaderEpoch: datadir.NextLeaderEpoch(0, now)}
	return b.TakeOver(ctx, layout.NextOwner(owners, cluster, 0), claim)
}

// findOwner looks up the prefix's owner, and decides the archive state of a cluster restored from a backup file, or recovered from a node's
// Raft log. Only a cluster recovered from the newest owner's Raft log takes over automatically. A restore from a backup may be a drill,
// which must not end the production cluster, so such a cluster takes over only if the restore has already claimed the prefix. Every other
// cluster becomes read-only.
func (t *term) findOwner(ctx context.Context, origin store.RestoreOrigin) error {
	owners, err := t.bucket.Owners(ctx)
	if err != nil {
		return err
	}
	others := layout.OthersThan(owners, string(t.at)) // an interrupted takeover may have left this cluster's own claim
	if len(others) == 0 {
		return t.update(ctx, ops.UpdateArchive{State: store.ArchiveNone})
	}
	owner := others[len(others)-1].ClusterID
	switch {
	case origin.Backup && owners[len(owners)-1].ClusterID == string(t.at):
		return t.takeOver(ctx)
	case origin.ClusterID == owner:
		return t.takeOverFromOrigin(ctx, owners, origin)
	}
	return t.becomeReadOnly(ctx, owner)
}

// takeOverFromOrigin takes over the prefix from the origin, the cluster whose Raft log this cluster was recovered from. If the origin's
// archive has entries that are missing from the recovered log, this cluster becomes read-only instead: a new owner would delete the
// archive, which may be the only copy of acknowledged records.
func (t *term) takeOverFromOrigin(ctx context.Context, owners []layout.Owner, origin store.RestoreOrigin) error {
	// A recovery by release 0.3.0 recorded no index, so use the committed index.
	if origin.Index == 0 { // the log has grown by a few entries since the recovery
		committed, err := t.node.Committed(ctx)
		if err != nil {
			return err
		}
		origin.Index = committed.AppliedIndex
	}
	if yielded, err := t.yieldIfBehind(ctx, origin); yielded || err != nil {
		return err
	}
	if err := t.lookForEnd(ctx); err != nil {
		return err
	}
	lineage := t.node.Lineage()
	if err := ops.NotOwner(lineage); err != nil {
		return err
	}
	own := layout.NextOwner(owners, string(t.at), lineage.Claim)
	if err := t.claimAs(ctx, own, lineage); err != nil {
		return err
	}
	// A previous owner that still runs may have added a segment before being ended.
	if yielded, err := t.yieldIfBehind(ctx, origin); yielded || err != nil {
		return err
	}
	return t.becomeOwner(ctx, own)
}

// yieldIfBehind makes this cluster read-only, instead of taking over the prefix, if the origin's archive has entries that are missing from
// the recovered log. The origin is the cluster whose Raft log this cluster was recovered from.
func (t *term) yieldIfBehind(ctx context.Context, origin store.RestoreOrigin) (yielded bool, _ error) {
	ahead, newest, err := Ahead(ctx, t.bucket.Objects, origin)
	if err != nil || !ahead {
		return false, err
	}
	t.logger.Error("the archive has committed entries that are missing from the recovered log: "+
		"to keep them, stop this cluster and run cpnode restore --from-bucket; to discard them, run cpnode archive claim",
		"cluster", origin.ClusterID, "archived_index", newest, "recovered_index", origin.Index)
	return true, t.becomeReadOnly(ctx, origin.ClusterID)
}

// becomeReadOnly commits that the cluster is read-only, because the cluster with the ID owner owns the prefix.
func (t *term) becomeReadOnly(ctx context.Context, owner string) error {
	if err := t.update(ctx, ops.UpdateArchive{State: store.ArchiveReadOnly, Other: owner}); err != nil {
		return err
	}
	t.logger.Warn("Produce requests are rejected", "reason", ops.NotOwner(t.node.Lineage()))
	return nil
}
