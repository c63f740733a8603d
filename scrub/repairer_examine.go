package scrub

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

// examineBytesPerSecond limits the rate of examinations, and therefore of repairs. Each object counts as the size plus requestBytes.
const examineBytesPerSecond = 32 << 20

// errNotNeeded means that the state has stopped referring to an object during the repair.
var errNotNeeded = errors.New("the object is no longer needed")

// examineForScrub examines, and if possible repairs, an object that the scrub could not verify. The call is synchronous, so the scrub
// cannot overflow the list with objects that the mirror copy can repair.
func (r *Repairer) examineForScrub(ctx context.Context, n walk.Need) error {
	defer r.suspects.Wake() // the times of the next review and the next save may have changed
	return r.cycle(ctx, func() error { return r.examine(ctx, n) })
}

// examine downloads an object, updates the object's entry in the list, and repairs the object from the mirror copy if possible.
func (r *Repairer) examine(ctx context.Context, n walk.Need) error {
	if err := r.awaitRateLimit(ctx, n); err != nil {
		return err
	}
	defer r.scheduleReview(n, r.worker.Clock.Now())
	f, isLost, err := r.diagnose(ctx, n)
	if !isLost || err != nil {
		return err
	}
	earlier, wasListed := r.list.find(n.Key)
	// Data objects seldom go missing alone, so look for more.
	if !wasListed && f.Kind == string(walk.Missing) && n.FileID != 0 {
		r.addToBacklog(func(b *backlog) { b.addMissing(n.FileID) })
	}
	// List the finding before the repair, which can take minutes. Keep the earlier table name, which a review's need does not have, and
	// the earlier obstacle until the repair has a new result.
	f.Table = cmp.Or(f.Table, earlier.Table)
	f.Obstacle = earlier.Obstacle
	isListed := r.list.set(f)
	if isListed && !wasListed {
		r.worker.Logger.Error("an object cannot be read; cpnode cluster status shows the remedy", "object", f.String())
	}
	f.Obstacle = ""
	if r.Copy != nil {
		f.Obstacle, err = r.repair(ctx, f)
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, errNotNeeded):
		r.list.remove(n.Key)
		return nil
	case err != nil:
		f.Obstacle = objectstore.Explain(err)
	case r.Copy != nil && f.Obstacle == "":
		r.recordRepair(f)
		return nil
	}
	if !r.list.set(f) {
		r.recordOverflow(f)
	}
	return nil
}

// awaitRateLimit waits until the rate limit allows an examination, and then delays the next examination in proportion to the object's size
// plus a fixed cost per request.
func (r *Repairer) awaitRateLimit(ctx context.Context, n walk.Need) error {
	if wait := r.worker.Clock.Until(r.nextExaminationAt); wait > 0 {
		if err := sleep.By(ctx, r.worker.Clock, wait); err != nil {
			return err
		}
	}
	r.nextExaminationAt = r.worker.Clock.Now().Add(time.Duration(weightOf(n)) * (time.Second / examineBytesPerSecond))
	return nil
}

// diagnose downloads an object, and returns a finding with the lost offset ranges. An object that is intact or no longer needed is removed
// from the list instead, and isLost is false.
func (r *Repairer) diagnose(ctx context.Context, n walk.Need) (_ Finding, isLost bool, _ error) {
	var content bytes.Buffer
	var problem walk.Problem
	var err error
	// Streaming is enough to verify an intact data object. Anything else is read into memory.
	if !r.Place.IsSoundInOnePass(ctx, n) {
		problem, err = r.Place.Read(ctx, r.Tables, n, &content)
	}
	if err != nil {
		return Finding{}, false, err
	}
	if problem == (walk.Problem{}) {
		if r.removeIntact(n) {
			r.worker.Logger.Info("an object is intact again", "key", n.Key)
		}
		return Finding{}, false, nil
	}
	f := NewFinding(n, problem)
	switch err := r.checkNeeded(ctx, f); {
	case errors.Is(err, errNotNeeded):
		r.list.remove(n.Key)
		return Finding{}, false, nil
	case err != nil:
		return Finding{}, false, err
	}
	return f, true, r.nameRecords(ctx, &f, content.Bytes())
}

// checkNeeded returns errNotNeeded if the state no longer refers to the finding's object.
func (r *Repairer) checkNeeded(ctx context.Context, f Finding) error {
	needed, err := r.stillNeeded(ctx, []Finding{f})
	if err == nil && len(needed) == 0 {
		return errNotNeeded
	}
	return err
}

// repair restores an object from the mirror copy, or returns the reason why the repair is impossible.
//
// Invariant: a repair never brings back an object that the cluster has deleted, because the object's records may have been erased. The
// download from the copy can take minutes, so repair checks the state after the download. The upload can be delayed too, so repair checks
// the state again afterwards, and deletes the object if the cluster has deleted the object meanwhile. If the leader fails between the
// upload and the second check, the object is an orphan, which the next leader deletes.
func (r *Repairer) repair(ctx context.Context, f Finding) (obstacle string, _ error) {
	copied, err := r.readCopy(ctx, walk.Place{Objects: r.Copy}, f)
	if copied.obstacle != "" || err != nil {
		return copied.obstacle, err
	}
	if err := r.checkNeeded(ctx, f); err != nil {
		return "", err
	}
	obstacle, err = replace(ctx, r.Target, f, copied.content)
	if obstacle != "" || err != nil {
		return obstacle, err
	}
	err = r.checkNeeded(ctx, f)
	if errors.Is(err, errNotNeeded) {
		return "", cmp.Or(r.deleteIfDeleted(ctx, f), err)
	}
	if err != nil {
		return "", err
	}
	// Read the object back to verify the repair, reusing the memory of the download.
	problem, err := r.Place.Read(ctx, r.Tables, f.Need(), bytes.NewBuffer(copied.content[:0]))
	if problem != (walk.Problem{}) {
		return "after the upload, the object " + problem.Text, err
	}
	return "", err
}

// deleteIfDeleted undoes the repair of an object that is no longer needed, by deleting the object. A data object whose deletion is not yet
// due is kept for the earlier restore points, and is deleted later by the file cleaner. A table file (file ID 0) is always deleted.
func (r *Repairer) deleteIfDeleted(ctx context.Context, f Finding) error {
	if f.FileID != 0 {
		if mayBeDeleted, err := r.MayBeDeleted(ctx, f.ObjectKey); !mayBeDeleted || err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	objects, key := r.Target.Locate(f.Need())
	return objects.Delete(ctx, []string{key})[0]
}

// recordRepair removes a repaired object from the list, and reports the repair in the status, the metric, the log and OnRepair.
func (r *Repairer) recordRepair(f Finding) {
	r.removeIntact(f.Need())
	r.list.recordRepair(api.ObjectRepair{RepairedAt: r.worker.Clock.Now().UnixMilli(), Damage: f.Damage})
	// After the repair of a table file (file ID 0), the next step calls OnTableFilesIntact, so that the tables are checked again.
	r.hasIntactTableFiles = r.hasIntactTableFiles || f.FileID == 0
	if r.Status().CopyProblem != "" {
		r.isCopyCheckDue = true // the repair suggests that the copy works again
	}
	r.repaired.Inc()
	r.repairCount++
	r.worker.Logger.Warn("repaired an object from the copy", "object", f.String())
	r.OnRepair(f.Damage)
}

// removeIntact removes an intact object from the list, and reports whether the object was listed. If the object is a listed table file
// (file ID 0), the next step calls OnTableFilesIntact, so that the tables are checked again.
func (r *Repairer) removeIntact(n walk.Need) bool {
	wasListed := r.list.remove(n.Key)
	r.hasIntactTableFiles = r.hasIntactTableFiles || (wasListed && n.FileID == 0)
	return wasListed
}
