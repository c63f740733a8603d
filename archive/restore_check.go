package archive

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/store"
)

// checkObjects checks that the objects of the replayed state exist, and calls OnLoss if any are missing, or otherwise OnComplete. Without
// OnLoss, nothing is checked. After a successful check, the next call checks only the files added since.
func (r *restorer) checkObjects(replayed *replay.Replayer, workDir string) error {
	if r.OnLoss == nil || r.checkedIndex == replayed.Point.Index {
		return nil
	}
	finder := lossFinder{objects: r.Objects, state: replayed.State, scratch: filepath.Join(workDir, "earlier.db")}
	loss, err := finder.find(r.ctx, Point(replayed.Point), r.checkedFile)
	switch {
	case errors.Is(err, ErrOutOfWindow) && !r.claimed: // the owner is still deleting; the check is repeated after the claim
		return nil
	case err != nil:
		return fmt.Errorf("the objects of the state could not be looked up: %w", err)
	case loss != nil:
		r.checkedIndex = replayed.Point.Index // checkedFile is unchanged, so a later Loss includes these objects
		return r.OnLoss(*loss)
	}
	if r.OnComplete != nil {
		r.OnComplete(replayed.Point.Index)
	}
	return replayed.State.View(func(tx *store.ReadTx) error {
		r.checkedIndex = replayed.Point.Index
		r.checkedFile = tx.Meta().LastFileID
		return nil
	})
}

// showTables passes the Iceberg tables of the replayed state to OnTables, if set.
func (r *restorer) showTables(replayed *replay.Replayer) error {
	if r.OnTables == nil {
		return nil
	}
	var all []store.Table
	err := replayed.State.View(func(tx *store.ReadTx) error {
		return tx.Tables(store.TableID{}, func(_ store.TableID, t *store.Table) (bool, error) {
			all = append(all, *t)
			return true, nil
		})
	})
	if err == nil {
		r.OnTables(all)
	}
	return err
}
