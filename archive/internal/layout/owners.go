package layout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/objectstore"
)

// Owner identifies a claim on the prefix. Claims are ordered by number, then by cluster ID, and the highest claim is in force.
type Owner struct {
	Number    uint64
	ClusterID string
}

// Claim is the content of a claim's object.
type Claim struct {
	Format      int   `json:"format"`
	ClaimedAt   int64 `json:"claimed_at"`
	LeaderEpoch int32 `json:"leader_epoch"` // the leader epoch that the owner uses
	// Mirrored means that a mirror wrote the claim, for a cluster that runs on another prefix.
	Mirrored bool `json:"mirrored,omitempty"`
	// In a mirrored claim, Place is the location of the mirror's copy, and Source is the location of the cluster's own store. Release
	// 0.6.0 wrote neither field.
	Place  string `json:"place,omitempty"`
	Source string `json:"source,omitempty"`
}

// ending is the content of an ended marker.
type ending struct {
	By string `json:"by"`
}

// EndedBy returns the ID of the cluster that has ended the given cluster, or "" if there is no ended marker. The result is "(unknown)" if
// the marker contains no valid cluster ID.
func (b Bucket) EndedBy(ctx context.Context, clusterID string) (string, error) {
	var e ending
	err := b.getJSON(ctx, Location(clusterID).Ended(), &e) // no diagnosis: the marker is polled and normally absent
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return "", nil
	case err != nil && !errors.Is(err, ErrDamaged):
		return "", err
	case !clusterIDText.MatchString(e.By): // the marker counts even with invalid content
		return "(unknown)", nil
	}
	return e.By, nil
}

// Owners lists the claims on the prefix, the lowest first.
func (b Bucket) Owners(ctx context.Context) (owners []Owner, err error) {
	err = b.List(ctx, OwnersPrefix, RequestTimeout, func(name string, _ objectstore.Object) {
		if m := ownerName.FindStringSubmatch(name); m != nil {
			owners = append(owners, Owner{number(m[1]), m[2]})
		}
	})
	return owners, err
}

// NextOwner returns a new claim for the given cluster. The claim's number is greater than every number in owners, and greater than above,
// which is the cluster's previous claim number.
func NextOwner(owners []Owner, cluster string, above uint64) Owner {
	if len(owners) > 0 {
		above = max(above, owners[len(owners)-1].Number)
	}
	return Owner{above + 1, cluster}
}

// OthersThan returns the claims of other clusters.
func OthersThan(owners []Owner, cluster string) []Owner {
	return slices.DeleteFunc(slices.Clone(owners), func(o Owner) bool { return o.ClusterID == cluster })
}

// ClaimFirst claims a prefix that has no other owner, or returns ErrOwned. If two clusters try concurrently, at least one cluster sees the
// other's claim in the second listing, and withdraws.
func (b Bucket) ClaimFirst(ctx context.Context, cluster string, c Claim) (Owner, error) {
	own := Owner{1, cluster}
	owners, err := b.Owners(ctx)
	if err == nil && len(OthersThan(owners, cluster)) == 0 {
		if err = b.PutJSON(ctx, own.Key(), c); err == nil {
			owners, err = b.Owners(ctx)
		}
	}
	others := OthersThan(owners, cluster)
	if err != nil || len(others) == 0 {
		return own, err
	}
	if slices.Contains(owners, own) {
		err = b.Delete(ctx, own.Key())
	}
	return own, errors.Join(fmt.Errorf("%w: %s", ErrOwned, others[len(others)-1].ClusterID), err)
}

// TakeOver claims the prefix and ends all earlier owners. If two clusters try concurrently, either the cluster with the lower claim sees
// the higher claim and fails, or the cluster with the higher claim sees the lower claim and ends the other cluster.
func (b Bucket) TakeOver(ctx context.Context, own Owner, c Claim) error {
	if err := b.PutJSON(ctx, own.Key(), c); err != nil {
		return err
	}
	owners, err := b.Owners(ctx)
	switch {
	case err != nil:
		return err
	case !slices.Contains(owners, own):
		return fmt.Errorf("the listing omits %s, which was just uploaded: the archive needs a store with read-after-write consistency",
			own.Key())
	case owners[len(owners)-1] != own:
		return fmt.Errorf("%w: %s claimed it at the same time", ErrOwned, owners[len(owners)-1].ClusterID)
	}
	for _, earlier := range OthersThan(owners, own.ClusterID) {
		if err := b.End(ctx, earlier.ClusterID, own.ClusterID); err != nil {
			return err
		}
	}
	return nil
}

// End writes a cluster's ended marker, with the ID of the cluster that takes over (by). The cluster notices the marker within one archive
// interval.
func (b Bucket) End(ctx context.Context, cluster, by string) error {
	return b.PutJSON(ctx, Location(cluster).Ended(), ending{by})
}

// ReadClaim returns the content of a claim's object.
func (b Bucket) ReadClaim(ctx context.Context, o Owner) (c Claim, _ error) {
	if err := b.GetJSON(ctx, o.Key(), &c); err != nil {
		return c, err
	}
	return c, checkFormat(o.Key(), c.Format)
}

// HighestEpoch returns the highest Kafka leader epoch in the owners' claims. A restore gives the new cluster a higher epoch.
func (b Bucket) HighestEpoch(ctx context.Context, owners []Owner) (epoch int32, _ error) {
	for _, o := range owners {
		c, err := b.ReadClaim(ctx, o)
		if IsLost(err) { // safe to skip, because new epochs are also derived from the clock
			continue
		}
		if err != nil {
			return 0, err
		}
		epoch = max(epoch, c.LeaderEpoch)
	}
	return epoch, nil
}
