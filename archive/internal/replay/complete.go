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

// errPassed stops a replay once the state contains the lost file, because no later state can be complete.
var errPassed = errors.New("the lost file is in the state")

// search looks for the newest complete state, which is a state whose objects all exist.
type search struct {
	objects objectstore.Store
	catalog *layout.Catalog
	floor   uint64
	lost    *store.File
	sizes   map[xxh3.Uint128]int64 // the sizes of the objects in the store, by key hash

	lastFile uint64   // the ID of the newest file checked against sizes
	missing  []uint64 // a queue of files without an object; the state needs the first, and may no longer need the others
	newest   uint64
}

// NewestComplete returns the newest index, between the floor and until, whose state is complete, or 0 if there is none. lost is the oldest
// file that the state at until needs and whose object is missing. An earlier state may need objects that have since been replaced, so
// NewestComplete replays the log into a scratch state at path, and checks each state against a single listing of the store.
func NewestComplete(
	ctx context.Context, objects objectstore.Store, c *layout.Catalog, until uint64, lost *store.File, path string,
) (uint64, error) {
	s := &search{objects: objects, catalog: c, floor: c.Floor(), lost: lost, sizes: map[xxh3.Uint128]int64{}}
	if err := s.list(ctx); err != nil {
		return 0, err
	}
	bases := c.CompleteBases()
	for i, b := range slices.Backward(bases) {
		// Skip a base if even the previous base was taken after the lost file's commit, because this base then contains the file. The
		// replay of an older base continues to the file's commit in any case, so a wrong clock only costs time.
		if b.Index > until || (i > 0 && bases[i-1].TimeMs > lost.CommittedAt) {
			continue
		}
		if err := s.replay(ctx, b.Index, until, path); err != nil {
			return 0, err
		}
		// If no state from this base on is complete, search the states from the previous base up to this base, unless they are below the
		// floor.
		if s.newest > 0 || b.Index <= s.floor {
			break
		}
		until = b.Index
	}
	return s.newest, nil
}

// list records in s.sizes the size of every object outside the archive.
func (s *search) list(ctx context.Context) error {
	return s.objects.List(ctx, "", "", func(o objectstore.Object) bool {
		if !ops.IsArchiveKey(o.Key) {
			s.sizes[xxh3.HashString128(o.Key)] = o.Size
		}
		return true
	})
}

// replay checks every state from the base at the index base up to the index until for completeness, by calling observe. The scratch state
// is written to path. States after a missing or corrupt base or segment cannot be restored, and are ignored.
func (s *search) replay(ctx context.Context, base, until uint64, path string) error {
	r, err := Open(ctx, Source{Objects: s.objects, ToIndex: base}, s.catalog, path)
	if layout.IsLost(err) {
		return nil
	}
	if err != nil {
		return err
	}
	// Above, ToIndex has selected the base. From here on, ToIndex is where the replay stops.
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

// observe updates the queue of missing files for one state, and records the state's index in s.newest if the state is complete. s.missing
// queues the IDs of the files without an object, and s.sizes is the listing of the store. observe relies on two rules: file IDs ascend, and
// a file that the state has stopped needing is never needed again.
func (s *search) observe(tx *store.ReadTx) error {
	meta := tx.Meta()
	// s.lost is a file known to have no object. From the commit of s.lost on, no state is complete, so errPassed ends the replay.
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
	// Drop the missing files that this state no longer needs. If the state still needs a missing file, the state is incomplete.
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
