package catalog

import (
	"context"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
)

// likeness is how close a stored version is to a candidate. Several versions may mean the same, since other registries and
// earlier releases tell more spellings apart. Each keeps its id, and is found by its own text.
type likeness int

const (
	different likeness = iota
	// sameNormalized holds only if the client asks to normalize, or another registry may have reordered the text.
	sameNormalized
	// sameInlined is a candidate that has written out the types of the version's references, as Avro's generated classes do.
	sameInlined
	sameMeaning
	sameCanonical
)

// closest returns the last of the versions that are most like the schema p, or nil if none is that schema.
func (c *Catalog) closest(ctx context.Context, x *index.Index, versions []*index.Version, p *parsed) (*index.Version, error) {
	for _, text := range []string{p.Text, p.stored, p.printed} {
		if v := withText(versions, p.Type, text, p.References); v != nil {
			return v, nil
		}
	}
	var found *index.Version
	best := different
	for _, v := range slices.Backward(versions) {
		like, err := c.likeness(ctx, x, v, p)
		if err != nil {
			return nil, err
		}
		if like > best {
			found, best = v, like
		}
	}
	return found, nil
}

// withText returns the last of versions that has this very text, or nil.
func withText(versions []*index.Version, typ, text string, references []records.Reference) *index.Version {
	for _, v := range slices.Backward(versions) {
		if v.Text == text && v.Type == typ && sameReferences(v.References, references) {
			return v
		}
	}
	return nil
}

func (c *Catalog) likeness(ctx context.Context, x *index.Index, v *index.Version, p *parsed) (likeness, error) {
	inlined := p.schema.Type() == format.Avro && len(p.References) == 0 && len(v.References) > 0
	if v.Type != p.Type || !inlined && !sameReferences(v.References, p.References) {
		return different, nil
	}
	if len(v.References) == 0 && v.Digests.Load() == nil && !p.schema.MayBe(v.Text) {
		return different, nil
	}
	stored, err := c.digests(ctx, x, v)
	switch {
	case err != nil:
		return different, err
	case inlined && stored.Meaning == p.digests.Meaning:
		return sameInlined, nil
	case inlined:
		return different, nil
	case stored.Canonical == p.digests.Canonical:
		return sameCanonical, nil
	case stored.Meaning == p.digests.Meaning:
		return sameMeaning, nil
	case (p.Normalize || stored.Foreign) && stored.Normalized == p.digests.Normalized:
		return sameNormalized, nil
	}
	return different, nil
}

// digests parses a version the first time. One that does not parse has zero digests, which match nothing.
func (c *Catalog) digests(ctx context.Context, x *index.Index, v *index.Version) (*index.Digests, error) {
	if known := v.Digests.Load(); known != nil {
		return known, nil
	}
	digests := new(index.Digests)
	schema, err := c.Parse(ctx, x, v)
	if err == nil {
		err = c.limited(ctx, func() {
			digests = digestsOf(schema)
			digests.Foreign = !v.Canonical && schema.Canonical() != v.Text && schema.Stored(false) != v.Text
		})
	}
	if err != nil && ctx.Err() != nil {
		return nil, err
	}
	v.Digests.Store(digests)
	return digests, nil
}

func digestsOf(schema *format.Schema) *index.Digests {
	canonical := sha256.Sum256([]byte(schema.Canonical()))
	return &index.Digests{Canonical: canonical, Meaning: schema.Identity(false), Normalized: schema.Identity(true)}
}

// sameReferences disregards their order.
func sameReferences(a, b []records.Reference) bool {
	byName := func(a, b records.Reference) int { return strings.Compare(a.Name, b.Name) }
	return len(a) == len(b) && (len(a) == 0 ||
		slices.Equal(slices.SortedFunc(slices.Values(a), byName), slices.SortedFunc(slices.Values(b), byName)))
}
