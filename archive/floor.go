package archive

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// maxDueFiles bounds the scan for the floor. Files beyond it wait for the next call.
const maxDueFiles = 100_000

// RaiseFloor lets go of the states from before windowStart, in Unix ms, so that get-files-to-delete lists the files
// that were marked before it. It also deletes the bases and segments that only those states needed. In a cluster
// without an archive it does nothing.
func (a *Archiver) RaiseFloor(ctx context.Context, windowStart int64) error {
	lineage := a.node.Lineage()
	windowStart = a.node.MarkedBefore(windowStart)
	// A new owner deletes nothing for one window, so that a wrong restore can be undone.
	if lineage.Archive != store.ArchiveOwned || lineage.Inherits && lineage.Floor == 0 && lineage.ClaimedAt >= windowStart {
		return nil
	}
	wanted, err := a.lastMark(ctx, windowStart)
	if err == nil && wanted > lineage.Floor {
		_, err = a.RunOnce(ctx)
	}
	if err == nil {
		err = a.inTerm(ctx, func(t *term) error {
			if t.writer == nil || !t.writer.scrubber.sound() { // an older base may be the only whole one
				return nil
			}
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

// lastMark returns the highest log index at which one of the files that were marked for deletion before the given time got its mark, or
// 0 if there are none. The marks of tables count too. The archive's floor must reach that index before their objects may be deleted.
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
		return tx.DeletingFiles(before, func(f *store.File) bool {
			index, files = max(index, f.MarkedAtIndex, 1), files+1 // a mark from before the claim has no index
			return files < maxDueFiles
		})
	})
	return index, err
}

func (w *writer) raiseFloor(ctx context.Context, wanted uint64, windowStart int64) error {
	old, _ := w.catalog.NewestBase(func(b layout.Base) bool { return b.TimeMs < windowStart })
	floor := w.firstRestorable(max(wanted, old.Index))
	if max(wanted, old.Index) <= w.node.Lineage().Floor || floor == 0 {
		w.removeLeftovers(ctx)
		return nil
	}
	// A restore puts ended and then reads the floor. With the opposite order here, it sees this floor, or this
	// cluster sees its end before anything is deleted.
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
	if err := w.removeObsolete(ctx, lineage.Floor); err != nil { // the next listing finds what is left
		w.logger.Warn("old parts of the archive were not deleted", "error", err)
	}
	return nil
}

// removeLeftovers deletes what lies below the committed floor although that has not moved, as it may never do again in a
// quiet cluster: a deletion failed, a put arrived late, or a base was completed after the floor had passed it.
func (w *writer) removeLeftovers(ctx context.Context) {
	lineage := w.node.Lineage()
	if lineage.Archive != store.ArchiveOwned || lineage.Floor == 0 {
		return
	}
	if err := w.removeObsolete(ctx, lineage.Floor); err != nil {
		w.logger.Warn("old parts of the archive were not deleted", "error", err)
	}
}

// firstRestorable is the lowest index from the given one on that can be restored, or 0 if there is none.
func (w *writer) firstRestorable(index uint64) uint64 {
	for _, r := range w.catalog.Ranges() {
		if r.Last >= index {
			return max(index, r.First)
		}
	}
	return 0
}

// removeObsolete deletes what lies below a committed floor, and once in a term the archives of earlier owners.
func (w *writer) removeObsolete(ctx context.Context, floor uint64) error {
	if err := w.bucket.Delete(ctx, w.catalog.DropBelow(floor)...); err != nil || w.removedEnded {
		return err
	}
	owners, err := w.bucket.Owners(ctx)
	if err != nil {
		return err
	}
	for _, o := range layout.OthersThan(owners, w.owner.ClusterID) {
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
