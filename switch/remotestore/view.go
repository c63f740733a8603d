package remotestore

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/ops"
	switchover "github.com/cpnode/cpnode/switch"
)

// View is one broker's cached listing of a store. It holds each partition's segments as of its last Refresh. Only Refresh
// and Read access the store.
type View struct {
	store *Store

	// mu guards listed and copying. It is never held during I/O, and no other lock is taken under it.
	mu      sync.RWMutex
	listed  map[ops.LogRef][]Segment
	copying bool
}

var _ switchover.RemoteLog = (*View)(nil)

// NewView returns a view that lists no segments until Refresh is called.
func NewView(store *Store) *View {
	return &View{store: store, listed: map[ops.LogRef][]Segment{}, copying: true}
}

// Refresh reloads a partition's listing from the store. After an error, the view is unchanged.
func (v *View) Refresh(ctx context.Context, p ops.LogRef) error {
	segments, err := v.store.List(ctx, p)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.listed[p] = segments
	return nil
}

// Forget drops the listing of a partition that this broker no longer has.
func (v *View) Forget(p ops.LogRef) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.listed, p)
}

// Segments returns the listed segments of a partition, sorted by base offset.
func (v *View) Segments(p ops.LogRef) []Segment {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return slices.Clone(v.listed[p])
}

// HighestOffset returns the last offset that is listed without a gap from the first segment on, or -1 if no segment is
// listed. Segments after a gap do not count, because brokers delete local records up to this offset, and would lose those in
// the gap.
func (v *View) HighestOffset(p ops.LogRef) int64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	segments := v.listed[p]
	if len(segments) == 0 {
		return -1
	}
	end := segments[0].End
	for _, s := range segments[1:] {
		if s.Base > end {
			break
		}
		end = max(end, s.End)
	}
	return end - 1
}

// Copying reports whether segments are being copied to the store. The result is the same for all partitions.
func (v *View) Copying(ops.LogRef) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.copying
}

// SetCopying sets the result of Copying, which is initially true.
func (v *View) SetCopying(copying bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.copying = copying
}

// Read returns batches from a listed segment that holds offset, as Store.Read does. If none
// does, the error is ErrNotListed.
func (v *View) Read(ctx context.Context, p ops.LogRef, offset int64, maxBytes int) ([]switchover.Batch, error) {
	segment, err := v.findSegment(p, offset)
	if err != nil {
		return nil, err
	}
	return v.store.Read(ctx, p, segment, offset, maxBytes)
}

// findSegment returns the first listed segment that holds offset, or ErrNotListed.
func (v *View) findSegment(p ops.LogRef, offset int64) (Segment, error) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for _, s := range v.listed[p] {
		if s.Base <= offset && offset < s.End {
			return s, nil
		}
	}
	return Segment{}, fmt.Errorf("%s: offset %d: %w", partitionDir(p), offset, ErrNotListed)
}
