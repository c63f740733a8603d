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
	// ClusterID selects the cluster whose archive is read. Empty means the newest owner that has a base.
	ClusterID string
	// ToIndex is the last log entry to apply, and ToTime the latest time of an entry to apply. If both are zero, all entries are
	// applied.
	ToIndex uint64
	ToTime  time.Time
}

// Point is the state that a replay has reached.
type Point struct {
	ClusterID string `json:"cluster_id"`
	Index     uint64 `json:"index"`
	TimeMs    int64  `json:"time"` // the time of the state's last change
	Digest    string `json:"digest"`
	BaseIndex uint64 `json:"base_index"`
	Segments  int    `json:"segments"` // the number of segments applied to the base
	// BeyondGap is the newest archived index if an unfinished upload of an earlier segment prevents restoring that index, and otherwise 0.
	BeyondGap uint64 `json:"beyond_gap,omitempty"`
}

// Replay writes the selected state to a new state file at path. Replay verifies the checksum of every object read, and the state digest
// recorded in each segment. Replay does not write to the store.
func Replay(ctx context.Context, from Source, path string) (Point, error) {
	r, err := replay.Run(ctx, replay.Source(from), path)
	if err != nil {
		return Point{}, err
	}
	return Point(r.Point), r.State.Close()
}

// InWindow reports whether a point can still be restored. Once a point has left the window, its objects may be deleted.
func InWindow(ctx context.Context, objects objectstore.Store, p Point) (bool, error) {
	c, err := layout.Bucket{Objects: objects}.Catalog(ctx, p.ClusterID)
	return err == nil && !c.Abandoned && len(c.CompleteBases()) > 0 && p.Index >= c.Floor(), err
}

// Owner identifies a claim on the prefix. Claims are ordered by number, then by cluster ID, and the highest claim is in force.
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

// EndedBy returns the ID of the cluster that ended the given cluster, or "" if the given cluster has not been ended.
func EndedBy(ctx context.Context, objects objectstore.Store, clusterID string) (string, error) {
	return layout.Bucket{Objects: objects}.EndedBy(ctx, clusterID)
}
