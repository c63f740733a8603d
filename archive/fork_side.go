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

// ForkSide is the relation of a stopped node's Raft log to an archive that has a fork marker.
type ForkSide int

const (
	// NoFork means that the archive has no fork marker.
	NoFork ForkSide = iota
	// ArchivedSide means that the log continues the archive.
	ArchivedSide
	// UnknownSide means that the log reaches the archive's last index, but the entries cannot be compared.
	UnknownSide
	// OtherSide means that archived entries are missing from the log.
	OtherSide
)

// SideOfFork compares a stopped node's Raft log with its cluster's archive, if the archive has a fork marker. log gives the cluster ID and
// the log's last index. entryAt returns nil for an entry that the log does not have.
func SideOfFork(
	ctx context.Context, objects objectstore.Store, log store.RestoreOrigin, entryAt func(index uint64) (*raft.Log, error),
) (ForkSide, error) {
	b := layout.Bucket{Objects: objects}
	c, err := b.Catalog(ctx, log.ClusterID)
	switch {
	case err != nil || !c.Forked:
		return NoFork, err
	case c.Tail() > log.Index:
		return OtherSide, nil
	}
	ends, err := historyEnds(ctx, b, c)
	if err != nil || len(ends) == 0 {
		return UnknownSide, err
	}
	side := ArchivedSide
	for _, end := range ends {
		own, err := entryAt(end.index)
		switch {
		case err != nil:
			return UnknownSide, err
		case own == nil || end.fingerprint == "":
			side = UnknownSide
		case fingerprint(own) != end.fingerprint:
			return OtherSide, nil
		}
	}
	return side, nil
}

// historyEnd is the last entry of a segment or base. The fingerprint is empty if it cannot be read.
type historyEnd struct {
	index       uint64
	fingerprint string
}

// historyEnds returns the entries at which a history in the archive may end: the archive's last entry, and the last entries of overlapping
// segments. Segments overlap if both sides of a fork have uploaded.
func historyEnds(ctx context.Context, b layout.Bucket, c *layout.Catalog) (ends []historyEnd, _ error) {
	tail := c.Tail()
	segments := slices.SortedFunc(slices.Values(c.Segments), func(x, y layout.Segment) int { return cmp.Compare(x.First, y.First) })
	var reached uint64 // by the earlier segments
	for i, s := range segments {
		overlaps := s.First <= reached || i+1 < len(segments) && segments[i+1].First <= s.Last
		reached = max(reached, s.Last)
		if !overlaps && s.Last != tail {
			continue
		}
		last, err := lastEntry(ctx, b, &layout.Catalog{At: c.At, Segments: []layout.Segment{s}})
		if err != nil {
			return nil, err
		}
		end := historyEnd{index: s.Last}
		if last != nil {
			end.fingerprint = fingerprint(last)
		}
		ends = append(ends, end)
	}
	if reached == tail {
		return ends, nil
	}
	var m layout.Manifest
	if base, ok := c.NewestBase(func(base layout.Base) bool { return base.Index == tail }); ok {
		if err := b.GetJSON(ctx, c.At.Manifest(base), &m); err != nil && !layout.IsLost(err) {
			return nil, err
		}
	}
	return append(ends, historyEnd{tail, m.Entry}), nil
}

// ResolveFork deletes the fork marker of a cluster's archive, so that a cluster which was recovered from the ArchivedSide takes over the
// prefix. The operator must have agreed to discard the records that only the other side has.
func ResolveFork(ctx context.Context, objects objectstore.Store, cluster string) error {
	return layout.Bucket{Objects: objects}.Delete(ctx, layout.Location(cluster).Forked())
}
