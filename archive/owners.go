package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/objectstore"
)

// Owner is a claim on the prefix. Claims are ordered by number, then by cluster id; the highest one holds.
type Owner struct {
	Number    uint64 `json:"number"`
	ClusterID string `json:"cluster_id"`
}

// claim is the content of an owner's object.
type claim struct {
	Format      int   `json:"format"`
	ClaimedAt   int64 `json:"claimed_at"`
	LeaderEpoch int32 `json:"leader_epoch"` // that the owner uses
}

// ending is the content of an ended object.
type ending struct {
	By string `json:"by"`
}

// Owners lists the claims on a store's prefix, the lowest first.
func Owners(ctx context.Context, objects objectstore.Store) ([]Owner, error) {
	return bucket{objects}.owners(ctx)
}

// EndedBy returns the id of the cluster that has ended the given one, or "" if none has.
func EndedBy(ctx context.Context, objects objectstore.Store, clusterID string) (string, error) {
	var e ending
	err := bucket{objects}.getJSON(ctx, location(clusterID).ended(), &e)
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		return "", nil
	case err != nil && !errors.Is(err, errDamaged):
		return "", err
	case !clusterIDText.MatchString(e.By): // that the object exists is what counts
		return "(unknown)", nil
	}
	return e.By, nil
}

func (b bucket) owners(ctx context.Context) (owners []Owner, err error) {
	err = b.list(ctx, ownersPrefix, requestTimeout, func(name string, _ objectstore.Object) {
		if m := ownerName.FindStringSubmatch(name); m != nil {
			owners = append(owners, Owner{number(m[1]), m[2]})
		}
	})
	return owners, err
}

// nextOwner is a claim above all others, and above those that the cluster had before.
func nextOwner(owners []Owner, cluster string, above uint64) Owner {
	if len(owners) > 0 {
		above = max(above, owners[len(owners)-1].Number)
	}
	return Owner{above + 1, cluster}
}

func othersThan(owners []Owner, cluster string) []Owner {
	return slices.DeleteFunc(slices.Clone(owners), func(o Owner) bool { return o.ClusterID == cluster })
}

// claimFirst claims a prefix that has no other owner. Of two clusters that try at once, at least one sees the other in
// its second listing and withdraws.
func (b bucket) claimFirst(ctx context.Context, cluster string, c claim) (Owner, error) {
	own := Owner{1, cluster}
	owners, err := b.owners(ctx)
	if err == nil && len(othersThan(owners, cluster)) == 0 {
		if err = b.putJSON(ctx, own.key(), c); err == nil {
			owners, err = b.owners(ctx)
		}
	}
	others := othersThan(owners, cluster)
	if err != nil || len(others) == 0 {
		return own, err
	}
	if slices.Contains(owners, own) {
		err = b.delete(ctx, own.key())
	}
	return own, errors.Join(fmt.Errorf("%w: %s", ErrOwned, others[len(others)-1].ClusterID), err)
}

// takeOver claims the prefix and ends all earlier owners. Of two clusters that try at once, either the lower one sees
// the higher and gives up, or the higher one sees the lower and ends it.
func (b bucket) takeOver(ctx context.Context, own Owner, c claim) error {
	if err := b.putJSON(ctx, own.key(), c); err != nil {
		return err
	}
	owners, err := b.owners(ctx)
	switch {
	case err != nil:
		return err
	case !slices.Contains(owners, own):
		return fmt.Errorf("the listing lacks %s, which was just put: the archive needs a store with read-after-write consistency", own.key())
	case owners[len(owners)-1] != own:
		return fmt.Errorf("%w: %s claimed it at the same time", ErrOwned, owners[len(owners)-1].ClusterID)
	}
	for _, earlier := range othersThan(owners, own.ClusterID) {
		if err := b.putJSON(ctx, location(earlier.ClusterID).ended(), ending{own.ClusterID}); err != nil {
			return err
		}
	}
	return nil
}

// highestEpoch is the highest leader epoch that any of the owners has used.
func (b bucket) highestEpoch(ctx context.Context, owners []Owner) (epoch int32, _ error) {
	for _, o := range owners {
		var c claim
		err := b.getJSON(ctx, o.key(), &c)
		if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, errDamaged) { // epochs also follow the clock
			continue
		}
		if err := errors.Join(err, checkFormat(o.key(), c.Format)); err != nil {
			return 0, err
		}
		epoch = max(epoch, c.LeaderEpoch)
	}
	return epoch, nil
}
