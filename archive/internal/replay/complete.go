package replay

import (
	"context"
	"errors"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// errPassed ends a replay that can reach no more complete states.
var errPassed = errors.New("the lost file is in the state")

// search looks for the newest state that has all its objects.
type search struct {
	objects objectstore.Store
	catalog *layout.Catalog
	floor   uint64
	lost    *store.File
	sizes   map[xxh3.Uint128]int64 // of the objects in the store, by the hashes of their keys

	lastFile uint64   // the newest file that was compared with sizes
	missing  []uint64 // files without an object; the state needs the first, and may no longer need the others
	newest   uint64
}

// NewestComplete returns the newest index, from the floor up to until, whose state has all its objects, or 0 if there is none. lost is
// the oldest file that the state at until needs and the store lacks. An earlier state may need objects that were replaced since, so the
// entries are replayed at path, and compared with one listing of the store.
func NewestComplete(
	ctx context.Context, objects objectstore.Store, c *layout.Catalog, until uint64, lost *store.File, path string,
) (uint64, error) {
	s := &search{objects: objects, catalog: c, floor: c.Floor(), lost: lost, sizes: map[xxh3.Uint128]int64{}}
	if err := s.list(ctx); err != nil {
		return 0, err
	}
	bases := c.CompleteBases()
	for i, b := range slices.Backward(bases) {
		// If even the base before it is younger than the file, this one has the file. The replay of an older base goes as far as the
		// file's commit in any case, so a wrong clock only costs time.
		if b.Index > until || (i > 0 && bases[i-1].TimeMs > lost.CommittedAt) {
			continue
		}
		if err := s.replay(ctx, b.Index, until, path); err != nil {
			return 0, err
		}
		if s.newest > 0 || b.Index <= s.floor {
			break
		}
		until = b.Index
	}
	return s.newest, nil
}

func (s *search) list(ctx context.Context) error {
	return s.objects.List(ctx, "", "", func(o objectstore.Object) bool {
		if !ops.IsArchiveKey(o.Key) {
			s.sizes[xxh3.HashString128(o.Key)] = o.Size
		}
		return true
	})
}

// replay observes the states from a base up to an index. Those behind a lost base or segment cannot be restored, and do not count.
func (s *search) replay(ctx context.Context, base, until uint64, path string) error {
	r, err := Open(ctx, Source{Objects: s.objects, ToIndex: base}, s.catalog, path)
	if layout.IsLost(err) {
		return nil
	}
	if err != nil {
		return err
	}
	r.from.ToIndex = until
	r.Observe = s.observe
	r.observesEach = true
	s.lastFile = 0
	s.missing = nil
	err = r.State.View(s.observe)
	if err == nil {
		err = r.applyChain(ctx, s.catalog)
	}
	if errors.Is(err, errPassed) || layout.IsLost(err) {
		err = nil
	}
	return errors.Join(err, r.State.Close())
}

// observe relies on two rules of the state: the ids of files ascend, and a file that has lost its last batch never gets another.
func (s *search) observe(tx *store.ReadTx) error {
	meta := tx.Meta()
	if meta.LastFileID >= s.lost.ID {
		return errPassed
	}
	err := tx.Files(s.lastFile, func(f *store.File) bool {
		size, exists := s.sizes[xxh3.HashString128(f.ObjectKey)]
		if f.State == store.FileUploaded && (!exists || size != f.Size) {
			s.missing = append(s.missing, f.ID)
		}
		return true
	})
	if err != nil {
		return err
	}
	s.lastFile = meta.LastFileID
	for ; len(s.missing) > 0; s.missing = s.missing[1:] {
		f, exists, err := tx.File(s.missing[0])
		if err != nil || (exists && f.State == store.FileUploaded) {
			return err
		}
	}
	if meta.AppliedIndex >= s.floor {
		s.newest = meta.AppliedIndex
	}
	return nil
}
