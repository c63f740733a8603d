package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
)

// sweeper runs one sweep, concurrently with the mirror's steps.
type sweeper struct{ sides }

// sweep deletes obsolete objects from the copy, and copies again the corrupt segments, and the objects that are missing for the newest
// state. before is the start of the window to keep, on the target's clock. An error that satisfies layout.IsLost means that the newest
// state cannot be restored.
func (m *sweeper) sweep(ctx context.Context, before time.Time) error {
	var err error
	// The replay reads only the oldest base of each range, and only one of two overlapping segments.
	if m.ReadData {
		err = m.repairArchives(ctx)
	}
	if err == nil {
		err = m.prune(ctx, before)
	}
	if layout.IsLost(err) {
		if err = m.repairArchives(ctx); err != nil {
			return err
		}
		err = m.prune(ctx, before)
	}
	if layout.IsLost(err) { // the states after the corrupt part cannot be replayed, so their objects are unknown
		// err is not wrapped, so that the result satisfies layout.IsLost only if repairOnly cannot replay the newest state either.
		damage := fmt.Errorf("nothing is deleted until a corrupt part of the archive has left the window: %s", err.Error())
		return cmp.Or(m.repairOnly(ctx), damage)
	}
	// Report a lifecycle rule on the target's bucket as a failure, because the rule will delete objects of the copy.
	if rule := objectstore.HazardsOf(m.Target).Expiration; err == nil && rule != "" {
		return errors.New(rule)
	}
	return err
}

// repairOnly copies the missing objects of the copy's newest state, and deletes nothing. repairOnly replaces a regular sweep while a
// corrupt base or segment that cannot be removed hides which objects the earlier states need.
func (m *sweeper) repairOnly(ctx context.Context) (err error) {
	s := &survivors{sweeper: m}
	defer s.close()
	if s.newest, err = replay.Run(ctx, replay.Source{Objects: m.Target}, s.path()); err != nil {
		return err
	}
	// ListsFiles selects the tables' metadata files and manifests, which are also read and verified.
	return m.repair(ctx, s.newest, nil, walk.Need.ListsFiles)
}

// repair deletes garbage from the target, and copies the objects of the newest state that are missing there or have the wrong size. The
// objects for which suspects returns true, or all objects with Config.ReadData, are also read, and replaced if corrupt. isGarbage selects
// the objects to delete, and may be nil. It is not an error if the source has already deleted objects of that state.
func (m *sweeper) repair(
	ctx context.Context, newest *replay.Replayer, isGarbage func(objectstore.Object) bool, suspects func(walk.Need) bool,
) error {
	if m.ReadData {
		suspects = func(walk.Need) bool { return true }
	}
	present, err := m.listTarget(ctx, isGarbage)
	if err != nil {
		return err
	}
	if _, err := m.copyState(ctx, newest, present, suspects); !errors.Is(err, errOutdated) {
		return err
	}
	return nil
}

// prune raises the copy's floor to the newest state uploaded to the copy before the given time, and deletes what no state from the new
// floor on needs. These decisions use only the copy. Afterwards, prune copies the objects that are missing for the newest state.
//
// Invariant: before is a time on the target's clock, and precedes a moment at which the copy contained the source's whole archive. An
// object is copied only after the source's archive refers to the object. So an object uploaded earlier than the time before belongs to a
// state that this sweep sees, and not to a state that a mirror is about to publish.
func (m *sweeper) prune(ctx context.Context, before time.Time) error {
	archives, err := m.listArchives(ctx)
	if err != nil {
		return err
	}
	oldest, index := findFloor(archives, before)
	kept := &survivors{sweeper: m, before: before, keys: walk.NewListing(), folders: map[string]bool{}}
	defer kept.close()
	if err := kept.collect(ctx, archives[oldest:], index); err != nil {
		return err
	}
	// Delete nothing if no state was replayed, or if the newest archive has a gap, because the states beyond the gap need unknown objects.
	if kept.newest == nil || archives[len(archives)-1].End() < archives[len(archives)-1].SettledTail() {
		return errors.New("the copy's archive is missing a base or a segment")
	}
	obsolete, err := m.raiseFloor(ctx, archives[:oldest+1], kept.floor)
	if err == nil {
		_, err = m.target.DeleteUnretained(ctx, obsolete...)
	}
	if err != nil {
		return err
	}
	return m.repair(ctx, kept.newest, kept.isGarbage, kept.isSuspect)
}

// listArchives returns the non-empty archives in the copy, oldest first. There are several if the source cluster was restored.
func (m *sides) listArchives(ctx context.Context) (archives []*layout.Catalog, _ error) {
	owners, err := m.ownClaims(ctx)
	if err != nil {
		return nil, err
	}
	for i, o := range owners {
		// A cluster may have several claims. List the cluster's archive once, under the newest claim.
		if slices.ContainsFunc(owners[i+1:], func(later layout.Owner) bool { return later.ClusterID == o.ClusterID }) {
			continue
		}
		c, err := m.target.Catalog(ctx, o.ClusterID)
		if err != nil {
			return nil, err
		}
		if len(c.Bases)+len(c.Segments) > 0 {
			archives = append(archives, c)
		}
	}
	return archives, nil
}

// findFloor returns the newest restorable state whose base or segment was uploaded to the copy before the given time, as a position in
// archives and a log index. Both are zero if there is no such state. The state is the oldest state that the window must keep, and so
// becomes the copy's new floor.
func findFloor(archives []*layout.Catalog, before time.Time) (archive int, index uint64) {
	for i, c := range slices.Backward(archives) {
		ranges := c.Ranges()
		consider := func(candidate uint64, putAt time.Time) {
			isRestorable := slices.ContainsFunc(ranges, func(r layout.Range) bool { return r.First <= candidate && candidate <= r.Last })
			if isRestorable && putAt.Before(before) {
				index = max(index, candidate)
			}
		}
		for _, b := range c.CompleteBases() {
			consider(b.Index, b.PutAt)
		}
		for _, s := range c.Segments {
			consider(s.Last, s.PutAt)
		}
		if index > 0 {
			return i, index
		}
	}
	return 0, 0
}

// raiseFloor writes the given floor to the last archive, and a floor beyond the end to each earlier archive, which makes the whole earlier
// archive obsolete. The result lists the keys of the bases, segments and floors now obsolete. An error is returned if a restore from the
// copy has ended a copied cluster. archives are in the order of their claims, and the last archive contains the oldest state to keep.
func (m *sweeper) raiseFloor(ctx context.Context, archives []*layout.Catalog, floor uint64) (obsolete []string, _ error) {
	for i, c := range archives {
		isLast := i == len(archives)-1
		index := c.Tail() + 1
		if isLast {
			index = floor
		}
		if index > c.Floor() {
			if err := m.target.Put(ctx, c.At.Floor(index), []byte("\n")); err != nil {
				return nil, err
			}
			c.Floors = append(c.Floors, index)
		}
		// A restore from the copy writes a claim and the marker that ends the copied cluster, and then reads the floor. This code writes
		// the floor and then reads the marker. So either the restore sees this floor, or this sweep sees the marker before deleting
		// anything.
		if by, err := m.target.EndedBy(ctx, string(c.At)); by != "" || err != nil {
			return nil, cmp.Or(err, errClaimed(by))
		}
		if isLast {
			obsolete = append(obsolete, c.DropBelow(index)...)
		} else {
			obsolete = append(obsolete, c.DropAll()...)
		}
	}
	return obsolete, nil
}

// listTarget lists the target, deletes the objects for which isGarbage returns true, and returns the remaining objects. isGarbage may
// be nil.
func (m *sides) listTarget(ctx context.Context, isGarbage func(objectstore.Object) bool) (*walk.Listing, error) {
	const batch = 1000
	present := walk.NewListing()
	var garbage []string
	var failure error
	remove := func() {
		var deleted int64
		deleted, failure = m.target.DeleteUnretained(ctx, garbage...)
		m.metrics.deleted.Add(deleted)
		garbage = garbage[:0]
	}
	err := m.Target.List(ctx, "", "", func(o objectstore.Object) bool {
		if isGarbage != nil && isGarbage(o) {
			garbage = append(garbage, o.Key)
		} else {
			present.Add(o)
		}
		if len(garbage) == batch {
			remove()
		}
		return failure == nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the target: %w", err)
	}
	if failure == nil {
		remove()
	}
	return present, failure
}
