package layout

import (
	"context"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/objectstore"
)

// ListNewSegments adds to the catalog the segments after the last known segment. A few new segments take a single request. A mirror polls
// the source in this way between two listings of the whole archive.
func (b Bucket) ListNewSegments(ctx context.Context, c *Catalog) error {
	var after string
	if chain := c.Chain(c.newestBaseIndex()); len(chain) > 0 { // list segments beyond a gap again, to find what fills the gap
		after = c.At.Segment(chain[len(chain)-1])
	} else if n := len(c.Segments); n > 0 && c.Segments[n-1].Last <= c.newestBaseIndex() {
		// The newest base covers all known segments.
		after = c.At.Segment(c.Segments[n-1])
	}
	return b.listSegments(ctx, c, after)
}

// listSegments adds to the catalog the segments whose keys are greater than after.
func (b Bucket) listSegments(ctx context.Context, c *Catalog, after string) error {
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	prefix := c.At.Prefix() + "segments/"
	added := &Catalog{At: c.At}
	err := b.Objects.List(ctx, prefix, after, func(o objectstore.Object) bool {
		added.add(strings.TrimPrefix(o.Key, c.At.Prefix()), o)
		return true
	})
	if err != nil {
		return fmt.Errorf("list %s: %w", prefix, err)
	}
	for _, s := range added.Segments {
		c.AddSegment(s)
	}
	return nil
}

func (c *Catalog) newestBaseIndex() uint64 {
	newest, _ := c.NewestBase(func(Base) bool { return true })
	return newest.Index
}

// Reaches reports whether a cluster's archive can be restored up to an index. Reaches first lists only the bases and the segments from the
// second newest base on, which is normally enough however large the archive is. The whole archive is listed only if the partial listing
// does not reach the index.
func (b Bucket) Reaches(ctx context.Context, at Location, index uint64) (bool, error) {
	c := &Catalog{At: at}
	err := b.List(ctx, at.Prefix()+"bases/", ListTimeout, func(name string, o objectstore.Object) { c.add("bases/"+name, o) })
	if err != nil {
		return false, err
	}
	newest := c.newestBaseIndex()
	earlier, _ := c.NewestBase(func(base Base) bool { return base.Index < newest }) // a segment may span the newest base's index
	if err := b.listSegments(ctx, c, at.Segment(Segment{First: earlier.Index})); err != nil || c.End() >= index {
		return err == nil, err
	}
	c, err = b.Catalog(ctx, string(at))
	return err == nil && c.End() >= index, err
}
