package archive

import (
	"cmp"
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// tailSegments limits how many segments lastEntry tries.
const tailSegments = 4

// lastEntry returns the last entry of the newest decodable segment, or nil if the newest tailSegments segments are all missing or corrupt.
// Callers compare the entry with a Raft log, to detect a fork or a log that is behind the archive.
func lastEntry(ctx context.Context, b layout.Bucket, c *layout.Catalog) (*raft.Log, error) {
	newestFirst := slices.SortedFunc(slices.Values(c.Segments), func(x, y layout.Segment) int { return cmp.Compare(y.Last, x.Last) })
	for _, s := range newestFirst[:min(len(newestFirst), tailSegments)] {
		object := c.At.SegmentObject(s)
		content, err := b.Get(ctx, object.Key, object.Size)
		if layout.IsLost(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if _, entries, err := layout.DecodeSegment(c.At, s, content); err == nil {
			return entries[len(entries)-1], nil
		}
	}
	return nil, nil
}

// Ahead reports whether a cluster's archive has committed entries that are missing from a Raft log recovered from a node of the cluster.
// log gives the cluster ID, and the Raft term and index of the recovered log's last entry. Ahead also returns the archive's newest index.
// As in a Raft election, Raft terms take precedence over indexes, because a deposed leader's log can be longer than the committed log. If
// log has no term, only the indexes are compared. An archive with a fork marker counts as ahead, because the log of either side may have
// grown past the other side's entries.
func Ahead(ctx context.Context, objects objectstore.Store, log store.RestoreOrigin) (ahead bool, newest uint64, _ error) {
	b := layout.Bucket{Objects: objects}
	c, err := b.Catalog(ctx, log.ClusterID)
	if err != nil || c.Abandoned {
		return false, 0, err
	}
	if newest = c.Tail(); c.Forked {
		return true, newest, nil
	}
	if newest > log.Index || log.Term == 0 {
		return newest > log.Index, newest, nil
	}
	last, err := lastEntry(ctx, b, c)
	return last != nil && last.Term > log.Term, newest, err
}
