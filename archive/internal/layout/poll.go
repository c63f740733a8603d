package layout

import (
	"context"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/objectstore"
)

// ListNewSegments adds the segments that begin after the last one of the catalog, in one request if they are few.
func (b Bucket) ListNewSegments(ctx context.Context, c *Catalog) error {
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	prefix := c.At.Prefix() + "segments/"
	var after string
	if chain := c.Chain(c.newestBaseIndex()); len(chain) > 0 { // those beyond a gap are listed again, with what fills it
		after = c.At.Segment(chain[len(chain)-1])
	} else if n := len(c.Segments); n > 0 && c.Segments[n-1].Last <= c.newestBaseIndex() {
		after = c.At.Segment(c.Segments[n-1])
	}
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
