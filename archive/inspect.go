package archive

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
)

// Range is a sequence of log entries that can each be restored. Times are in Unix ms, and FirstTime may be later than the true time.
type Range struct {
	First     uint64 `json:"first_index"`
	Last      uint64 `json:"last_index"`
	FirstTime int64  `json:"first_time"`
	LastTime  int64  `json:"last_time"`
}

func (r Range) String() string { return layout.Range(r).String() }

// Summary describes the archive of one owner.
type Summary struct {
	Owner
	Ended     bool    `json:"ended"`
	Abandoned bool    `json:"abandoned"`
	Forked    bool    `json:"forked,omitempty"` // two copies of the cluster's data directories have run
	Floor     uint64  `json:"floor"`
	Ranges    []Range `json:"restorable"`
	// Tail is the newest archived index. If Tail is beyond the last range, a segment is missing or a base is being written.
	Tail     uint64 `json:"newest_index"`
	Bases    int    `json:"bases"`
	Segments int    `json:"segments"`
	Bytes    int64  `json:"bytes"`
	// Copy is set if a mirror wrote the claim, which means that the cluster has never run on this prefix.
	Copy *Copy `json:"copy,omitempty"`
}

// Inspect summarizes the archive of each owner of a prefix, oldest owner first. Inspect does not write to the store.
func Inspect(ctx context.Context, objects objectstore.Store) ([]Summary, error) {
	b := layout.Bucket{Objects: objects}
	owners, err := b.Owners(ctx)
	if err != nil {
		return nil, err
	}
	summaries := []Summary{}
	for i, o := range owners {
		// A cluster may have claimed the prefix several times. Summarize the cluster's archive once, under the newest claim.
		if slices.ContainsFunc(owners[i+1:], func(later layout.Owner) bool { return later.ClusterID == o.ClusterID }) {
			continue
		}
		c, err := b.Catalog(ctx, o.ClusterID)
		if err != nil {
			return nil, err
		}
		s := Summary{
			Owner: Owner(o), Ended: c.Ended, Abandoned: c.Abandoned, Forked: c.Forked,
			Floor: c.Floor(), Ranges: []Range{}, Tail: c.SettledTail(),
			Bases: len(c.CompleteBases()), Segments: len(c.Segments),
		}
		if s.Copy, err = copyOf(ctx, b, o); err != nil {
			return nil, err
		}
		for _, r := range c.Ranges() {
			s.Ranges = append(s.Ranges, Range(r))
		}
		for _, base := range c.Bases {
			s.Bytes += base.Size
		}
		for _, segment := range c.Segments {
			s.Bytes += segment.Size
		}
		summaries = append(summaries, s)
	}
	return summaries, nil
}

// Activity is what the archive shows of a cluster that may still be running. Activity is zero for a cluster without an archive.
type Activity struct {
	// Tail is the newest archived index, and ChangedAt is the time of the newest segment or base, by the cluster's clock.
	Tail      uint64
	ChangedAt time.Time
	// Nodes are the Raft addresses of the cluster's nodes at the time of the newest base, and FeatureLevel is the level at that time.
	// Earlier releases recorded neither.
	Nodes        []string
	FeatureLevel uint64
}

// ActivityOf reads the activity of a cluster from its archive.
func ActivityOf(ctx context.Context, objects objectstore.Store, cluster string) (Activity, error) {
	b := layout.Bucket{Objects: objects}
	c, err := b.Catalog(ctx, cluster)
	if err != nil {
		return Activity{}, err
	}
	var m layout.Manifest
	if newest, ok := c.NewestBase(func(layout.Base) bool { return true }); ok {
		if err := b.GetJSON(ctx, c.At.Manifest(newest), &m); err != nil && !layout.IsLost(err) {
			return Activity{}, err
		}
	}
	return Activity{Tail: c.Tail(), ChangedAt: time.UnixMilli(c.NewestTime()), Nodes: m.Members, FeatureLevel: m.FeatureLevel}, nil
}
