package mirror

import (
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/store"
)

// lostObjects tracks the objects that the cluster needs and that neither store has intact. The mirror's steps and sweeps call the methods
// concurrently.
type lostObjects struct {
	mu sync.Mutex
	// fileIDs maps the keys of up to maxRetriedLosses lost objects to their file IDs. A table file has the ID 0.
	fileIDs map[string]uint64
	// unlisted counts the lost objects missing from fileIDs. Only a sweep can recount these objects.
	unlisted int64
}

func (l *lostObjects) count() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.fileIDs)) + l.unlisted
}

// replace discards the tracked objects, and tracks the losses of a whole state instead.
func (l *lostObjects) replace(all losses) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fileIDs = nil
	l.unlisted = all.count - l.list(all.needs)
}

func (l *lostObjects) add(more losses) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unlisted += more.count - l.list(more.needs)
}

// list adds lost objects to fileIDs, the map from key to file ID, up to maxRetriedLosses entries. The result is how many of the needs are
// now in the map. The caller holds l.mu.
func (l *lostObjects) list(needs []walk.Need) (listed int64) {
	if l.fileIDs == nil {
		l.fileIDs = map[string]uint64{}
	}
	for _, n := range needs {
		if _, isListed := l.fileIDs[n.Key]; isListed || len(l.fileIDs) < maxRetriedLosses {
			l.fileIDs[n.Key] = n.FileID
			listed++
		}
	}
	return listed
}

// update records the result of another attempt to copy lost objects. The retried objects that were copied stop counting as lost, and any
// lost table files discovered by the retry are added. still holds the losses that remain after the retry.
func (l *lostObjects) update(retried []walk.Need, copied *walk.Listing, still losses) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range retried {
		isStillLost := slices.ContainsFunc(still.needs, func(lost walk.Need) bool { return lost.Key == n.Key })
		if copied.Has(n) && !isStillLost {
			delete(l.fileIDs, n.Key)
		}
	}
	// Add only table files, which a newly readable manifest can reveal. The retried data objects were already counted.
	l.list(slices.DeleteFunc(slices.Clone(still.needs), func(n walk.Need) bool { return n.Table == nil }))
}

// removeUnneeded stops tracking the lost objects that the state no longer needs. Table files, which have the ID 0, are kept. needsRecount
// is true if fileIDs became empty while l.unlisted still counts lost objects that did not fit there. Only a sweep can recount the unlisted
// objects.
func (l *lostObjects) removeUnneeded(tx *store.ReadTx) (needsRecount bool, failure error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.fileIDs)
	maps.DeleteFunc(l.fileIDs, func(_ string, id uint64) bool {
		if id == 0 || id > tx.Meta().LastFileID { // a sweep can report newer files if another mirror is ahead
			return false
		}
		file, exists, err := tx.File(id)
		if err != nil {
			failure = err
			return false
		}
		return !exists || file.State != store.FileUploaded
	})
	return before > 0 && len(l.fileIDs) == 0 && l.unlisted > 0, failure
}

// forgetUnneededLosses stops counting lost objects whose records were deleted or discarded with cpnode files give-up, so that the alert
// clears before the next sweep. If some lost objects are only counted and not tracked by key, and no tracked object remains, a sweep
// becomes due to recount them.
func (m *mirror) forgetUnneededLosses() error {
	if m.metrics.lost.count() == 0 {
		return nil
	}
	return m.scratch.State.View(func(tx *store.ReadTx) error {
		needsRecount, err := m.metrics.lost.removeUnneeded(tx)
		if needsRecount {
			m.sweeps.isDueNow = true
		}
		return err
	})
}
