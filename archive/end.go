package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
)

// Copy is the status that a mirror has recorded in the target prefix. The status is zero until the mirror has caught up for the first time.
type Copy struct {
	// Source is the location of the store that the mirror copies from.
	Source string `json:"source"`
	// CaughtUpAt is the last time, in Unix ms, at which the copy contained the source's whole archive.
	CaughtUpAt int64 `json:"caught_up_at"`
	// LostObjects counts the objects that the newest state needs and neither store has.
	LostObjects int64 `json:"lost_objects"`
}

// copyOf returns the mirror's status if a mirror wrote the claim o, and otherwise nil.
func copyOf(ctx context.Context, b layout.Bucket, o layout.Owner) (*Copy, error) {
	if isMirrored, err := b.IsMirrored(ctx, o); !isMirrored {
		return nil, err
	}
	note, err := b.ReadNote(ctx)
	if err != nil {
		return nil, err
	}
	return &Copy{Source: note.Source, CaughtUpAt: note.CaughtUpAt, LostObjects: note.LostObjects}, nil
}

// IsCopy reports whether a store is a mirror's copy of a cluster: a mirror wrote the cluster's newest claim among owners, which are the
// store's claims. The cluster must not run on such a store.
func IsCopy(ctx context.Context, objects objectstore.Store, owners []Owner, cluster string) (bool, error) {
	for _, o := range slices.Backward(owners) {
		if o.ClusterID == cluster {
			return layout.Bucket{Objects: objects}.IsMirrored(ctx, layout.Owner(o))
		}
	}
	return false, nil
}

// TakeBackClaim turns a mirrored claim back into the cluster's own claim, if an operator copied the claim back from a mirror's copy along
// with lost objects. A mirrored claim was written by a mirror, and marks the store as a copy. location is the store's location, in the form
// of MirrorConfig.SourceLocation. The result reports whether the store proved to be the cluster's own store.
func TakeBackClaim(ctx context.Context, objects objectstore.Store, o Owner, location string) (bool, error) {
	b := layout.Bucket{Objects: objects}
	claim, err := b.ReadClaim(ctx, layout.Owner(o))
	if err != nil || !claim.Mirrored {
		return false, err
	}
	if isOwn, err := b.IsCopiedBack(ctx, claim, location); !isOwn {
		return false, err
	}
	own := layout.Claim{Format: claim.Format, ClaimedAt: claim.ClaimedAt, LeaderEpoch: claim.LeaderEpoch}
	return true, b.PutJSON(ctx, layout.Owner(o).Key(), own)
}

// End permanently ends a cluster by writing a marker to the cluster's own object store, which need not still contain the cluster's claim.
// The cluster notices the marker within one Config.Interval of reaching the store. by is the ID of the replacing cluster, which runs on
// another prefix, or empty. End rejects a store that is evidently a copy, because the cluster would never see the marker there.
func End(ctx context.Context, objects objectstore.Store, cluster, by string) error {
	if !layout.IsClusterID(cluster) {
		return fmt.Errorf("%q is not a cluster ID", cluster)
	}
	b := layout.Bucket{Objects: objects}
	owners, err := b.Owners(ctx)
	if err != nil {
		return err
	}
	for i, o := range owners {
		copied, err := copyOf(ctx, b, o)
		if err != nil {
			return err
		}
		// The store is a copy if a mirror wrote the cluster's claim or the newest claim. If the replacing cluster (by) has written its own
		// claim here, the store belongs to the replacing cluster, and is rejected too.
		isCopy := copied != nil && (o.ClusterID == cluster || i == len(owners)-1)
		if isCopy || (copied == nil && o.ClusterID == by) {
			return fmt.Errorf("this object store holds a copy, which cluster %s does not read: "+
				"specify the store that the cluster runs on", cluster)
		}
	}
	// Keep an existing marker.
	if earlier, err := b.EndedBy(ctx, cluster); err != nil || earlier != "" {
		return err
	}
	return b.End(ctx, cluster, by)
}
