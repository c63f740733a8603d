package archive

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/objectstore"
)

// Source selects a state in an archive.
type Source struct {
	Objects objectstore.Store
	// ClusterID names the archive. Empty means that of the newest owner that has a base.
	ClusterID string
	// ToIndex is the last entry to apply, and ToTime the latest time of one. If both are zero, all are applied.
	ToIndex uint64
	ToTime  time.Time
}

// Point is the state that a replay has reached.
type Point struct {
	ClusterID string `json:"cluster_id"`
	Index     uint64 `json:"index"`
	TimeMs    int64  `json:"time"` // of its last change
	Digest    string `json:"digest"`
	BaseIndex uint64 `json:"base_index"`
	Segments  int    `json:"segments"` // applied to the base
	// BeyondGap is the newest archived entry if it cannot be restored, because the upload of an earlier segment has not ended.
	BeyondGap uint64 `json:"beyond_gap,omitempty"`
}

// Replay writes the selected state to a new state file at path. It verifies the checksums of all that it reads, and
// the digest that each segment records. It changes nothing in the store.
func Replay(ctx context.Context, from Source, path string) (Point, error) {
	r, err := replay.Run(ctx, replay.Source(from), path)
	if err != nil {
		return Point{}, err
	}
	return Point(r.Point), r.State.Close()
}

// InWindow reports whether a point can still be restored. Once it cannot, its objects may be deleted.
func InWindow(ctx context.Context, objects objectstore.Store, p Point) (bool, error) {
	c, err := layout.Bucket{Objects: objects}.Catalog(ctx, p.ClusterID)
	return err == nil && !c.Abandoned && len(c.CompleteBases()) > 0 && p.Index >= c.Floor(), err
}

// Owner is a claim on the prefix. Claims are ordered by number, then by cluster id; the highest one holds.
type Owner struct {
	Number    uint64 `json:"number"`
	ClusterID string `json:"cluster_id"`
}

// Owners lists the claims on a store's prefix, the lowest first.
func Owners(ctx context.Context, objects objectstore.Store) (owners []Owner, _ error) {
	claims, err := layout.Bucket{Objects: objects}.Owners(ctx)
	for _, o := range claims {
		owners = append(owners, Owner(o))
	}
	return owners, err
}

// EndedBy returns the id of the cluster that has ended the given one, or "" if none has.
func EndedBy(ctx context.Context, objects objectstore.Store, clusterID string) (string, error) {
	return layout.Bucket{Objects: objects}.EndedBy(ctx, clusterID)
}
