package merge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/purger/objectstore"
)

const (
	readsAtOnce = 16
	readBytes   = 1 << 20  // read at once of several parts
	gapBytes    = 16 << 10 // between two parts, read along rather than asked for twice
)

// extent is a range of an object with the parts that lie in it.
type extent struct {
	key      string
	from, to int64
	parts    []part
}

// extents are what must be read for a plan: parts that lie close together at once.
func (p *plan) extents() []extent {
	var parts []part
	for i := range p.runs {
		if !p.runs[i].stays() {
			parts = append(parts, p.runs[i].parts...)
		}
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.from, b.from)) })
	var all []extent
	for _, x := range parts {
		if last := len(all) - 1; last >= 0 && all[last].key == x.key && x.from <= all[last].to+gapBytes && x.from+x.size <= all[last].from+readBytes {
			all[last].to = max(all[last].to, x.from+x.size)
			all[last].parts = append(all[last].parts, x)
			continue
		}
		all = append(all, extent{x.key, x.from, x.from + x.size, []part{x}})
	}
	return all
}

// errRecords is about content that is not record batches.
var errRecords = errors.New("not a whole number of record batches")

// copy puts the object of a plan together. Objects that are gone, or hold something else, are
// in lost: what lies in them cannot be merged.
func (p *plan) copy(ctx context.Context, objects objectstore.Store) (body []byte, lost []string, err error) {
	body = make([]byte, p.bytes)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readsAtOnce)
	var mu sync.Mutex
	for _, e := range p.extents() {
		group.Go(func() error {
			err := e.copy(ctx, objects, body)
			if !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, errRecords) {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			lost = append(lost, e.key)
			return nil
		})
	}
	err = group.Wait()
	return body, lost, err
}

func (e *extent) copy(ctx context.Context, objects objectstore.Store, body []byte) error {
	content, err := objectstore.GetRange(ctx, objects, e.key, e.from, e.to-e.from)
	if err != nil {
		return fmt.Errorf("reading %q: %w", e.key, err)
	}
	for _, x := range e.parts {
		to := body[x.at:][:x.size]
		copy(to, content[x.from-e.from:])
		if x.appended != none && !stamp(to, x.appended) {
			return fmt.Errorf("%q at %d: %w", e.key, x.from, errRecords)
		}
	}
	return nil
}

// stamp has all record batches say when they were appended, and says whether b is made of them.
func stamp(b []byte, appended int64) bool {
	for len(b) > 0 {
		batch, rest, ok := recordbatch.Cut(b)
		if !ok {
			return false
		}
		batch.StampStored(appended)
		b = rest
	}
	return true
}
