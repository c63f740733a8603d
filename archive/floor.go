package archive

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// maxDueFiles limits how many files lastMark scans. The remaining files wait for the next call.
const maxDueFiles = 100_000

// RaiseFloor raises the floor past the states from before windowStart, in Unix ms, so that the operation get-files-to-delete lists the
// files marked for deletion before windowStart. RaiseFloor also deletes the bases and segments that only the earlier states needed, and
// does nothing in a cluster without an archive.
func (a *Archiver) RaiseFloor(ctx context.Context, windowStart int64) error {
	lineage := a.node.Lineage()
	// A deletion mark records when a file was marked for deletion. While the node cannot trust the age of the marks, MarkedBefore returns a
	// time before every mark, so nothing becomes due.
	windowStart = a.node.MarkedBefore(windowStart)
	// A cluster that has taken over the prefix (Inherits) deletes nothing for one window after the claim, so that a wrong restore can be
	// undone.
	if lineage.Archive != store.ArchiveOwned || lineage.Inherits && lineage.Floor == 0 && lineage.ClaimedAt >= windowStart {
		return nil
	}
	wanted, err := a.lastMark(ctx, windowStart)
	// The floor must be restorable, so bring the archive up to date first.
	if err == nil && wanted > lineage.Floor {
		_, err = a.RunOnce(ctx)
	}
	if err == nil {
		err = a.inTerm(ctx, func(t *term) error {
			if t.writer == nil || !t.writer.scrubber.isVerified() { // an older base may be the only intact base
				return nil
			}
			// The floor must not rise while the archive has a fork marker, because the other history may need the objects.
			if err := t.writer.copyErr(); err != nil {
				return err
			}
			return t.writer.raiseFloor(ctx, wanted, windowStart)
		})
	}
	if err != nil {
		return fmt.Errorf("objects are not deleted while the archive fails: %w", err)
	}
	return nil
}

// lastMark returns the highest log index at which a file or table was marked for deletion, among the marks made before the given time, or 0
// if there are none. The floor must reach the returned index before the marked objects may be deleted.
func (a *Archiver) lastMark(ctx context.Context, before int64) (index uint64, err error) {
	files := 0
	_, err = a.node.View(ctx, raftnode.ReadOptions{}, func(tx *store.ReadTx) error {
		err := tx.Tables(store.TableID{}, func(_ store.TableID, t *store.Table) (bool, error) {
			if t.Mark.At < before {
				index = max(index, t.Mark.Index)
			}
			return true, nil
		})
		if err != nil {
			return err
		}
		// The files that backups hold are skipped. Otherwise they could use up maxDueFiles, and the floor would never pass later files.
		holds, err := tx.Holds()
		if err != nil {
			return err
		}
		return tx.UnheldFiles(holds, a.node.Now().UnixMilli(), before, func(f *store.File) bool {
			index, files = max(index, f.MarkedAtIndex, 1), files+1 // a mark from before the claim has no index
			return files < maxDueFiles
		})
	})
	return index, err
}

// raiseFloor raises the floor to the index wanted or to the newest base from before windowStart, whichever is higher. The second bound lets
// old bases and segments expire even if no file is marked for deletion. raiseFloor writes the floor to the bucket, commits the floor, and
// then deletes the obsolete bases and segments.
func (w *writer) raiseFloor(ctx context.Context, wanted uint64, windowStart int64) error {
	old, _ := w.catalog.NewestBase(func(b layout.Base) bool { return b.TimeMs < windowStart })
	// If the higher bound is in a gap of the archive, the floor moves up to the next restorable index.
	floor := w.firstRestorable(max(wanted, old.Index))
	// The floor stays if it is already high enough, or if nothing from the new index on is restorable (floor is 0).
	if max(wanted, old.Index) <= w.node.Lineage().Floor || floor == 0 {
		w.removeLeftovers(ctx)
		return nil
	}
	// A restore writes the ended marker and then reads the floor. This code writes the floor and then reads the marker. So either the
	// restore sees this floor, or this cluster sees the marker before deleting anything.
	if err := w.bucket.Put(ctx, w.at.Floor(floor), []byte("\n")); err != nil {
		return err
	}
	w.catalog.Floors = append(w.catalog.Floors, floor)
	if err := w.lookForEnd(ctx); err != nil {
		return err
	}
	if err := w.update(ctx, ops.UpdateArchive{State: store.ArchiveOwned, Claim: w.owner.Number, Floor: floor}); err != nil {
		return err
	}
	lineage := w.node.Lineage()
	if lineage.Archive != store.ArchiveOwned {
		return ops.NotOwner(lineage)
	}
	if err := w.removeObsolete(ctx, lineage.Floor); err != nil { // the next listing finds the leftovers
		w.logger.Warn("old parts of the archive were not deleted", "error", err)
	}
	return nil
}

// removeLeftovers deletes bases and segments below the committed floor when the floor has not moved, because in an idle cluster the floor
// may never move again. Leftovers exist if a deletion failed, a PUT arrived late, or a base was completed after the floor had passed the
// base's index.
func (w *writer) removeLeftovers(ctx context.Context) {
	lineage := w.node.Lineage()
	if lineage.Archive != store.ArchiveOwned || lineage.Floor == 0 {
		return
	}
	if err := w.removeObsolete(ctx, lineage.Floor); err != nil {
		w.logger.Warn("old parts of the archive were not deleted", "error", err)
	}
}

// firstRestorable returns the lowest restorable index at or above the given index, or 0 if there is none.
func (w *writer) firstRestorable(index uint64) uint64 {
	for _, r := range w.catalog.Ranges() {
		if r.Last >= index {
			return max(index, r.First)
		}
	}
	return 0
}

// removeObsolete deletes the bases and segments that no restore to a committed floor, or to a later index, needs. Once per term,
// removeObsolete also deletes the archives of earlier owners that have ended.
func (w *writer) removeObsolete(ctx context.Context, floor uint64) error {
	if err := w.bucket.Delete(ctx, w.catalog.DropBelow(floor)...); err != nil || w.removedEnded {
		return err
	}
	owners, err := w.bucket.Owners(ctx)
	if err != nil {
		return err
	}
	for _, o := range layout.OthersThan(owners, w.owner.ClusterID) {
		// Claims sort by key, so this claim and the remaining claims belong to later owners.
		if o.Key() > w.owner.Key() {
			break
		}
		c, err := w.bucket.Catalog(ctx, o.ClusterID)
		if err == nil && c.Ended {
			err = w.bucket.Delete(ctx, c.DropAll()...)
		}
		if err != nil {
			return err
		}
	}
	w.removedEnded = true
	return nil
}
