package layout

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/objectstore"
)

// KeyRange is a set of keys that a single listing can find, with the listing's prefix and start key.
type KeyRange struct {
	prefix, after string
	keys          []string
}

// RecoveryPoint returns the keys that a restore of the newest state reads: the newest base, and the later segments. The keys are grouped so
// that a single listing can check each group. The leader passes the result to HasAll, to detect a deleted object without listing the whole
// archive.
func (c *Catalog) RecoveryPoint() (ranges []KeyRange) {
	base, ok := c.NewestBase(func(Base) bool { return true })
	if !ok {
		return nil
	}
	parts := KeyRange{prefix: c.At.Base(base), keys: []string{c.At.Manifest(base)}}
	for n := range base.Parts {
		parts.keys = append(parts.keys, c.At.part(base, n))
	}
	chain := c.Chain(base.Index)
	if len(chain) == 0 {
		return []KeyRange{parts}
	}
	segments := KeyRange{prefix: c.At.Prefix() + "segments/"}
	first := chain[0].First
	for _, s := range chain {
		first = min(first, s.First)
		segments.keys = append(segments.keys, c.At.Segment(s))
	}
	// This prefix of the first segment's key sorts just before that key, so the listing skips the older segments.
	segments.after = fmt.Sprintf("%s%019d", segments.prefix, first)
	return []KeyRange{parts, segments}
}

// HasAll reports whether the store lists all the keys. The result is false if a listing fails.
func (b Bucket) HasAll(ctx context.Context, ranges []KeyRange) bool {
	ctx, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	for _, r := range ranges {
		unseen := map[string]bool{}
		for _, key := range r.keys {
			unseen[key] = true
		}
		err := b.Objects.List(ctx, r.prefix, r.after, func(o objectstore.Object) bool {
			delete(unseen, o.Key)
			return len(unseen) > 0
		})
		if err != nil || len(unseen) > 0 {
			return false
		}
	}
	return true
}
