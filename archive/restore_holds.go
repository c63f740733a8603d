package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/store"
)

// laterHolds returns the active backup holds created after the selected state. A backup is often taken just before a rollback, and without
// the hold the backup's objects would be deleted. If the newest state cannot be read, laterHolds only warns, because an unreadable end of
// the archive is a reason to restore an earlier state with --to.
func (r *restorer) laterHolds(replayed *replay.Replayer, workDir string) (later store.Holds, _ error) {
	sources := r.laterSources()
	if len(sources) == 0 {
		return nil, nil
	}
	known, err := holdsOf(replayed.State)
	if err != nil {
		return nil, err
	}
	now := time.Now().UnixMilli()
	for _, from := range sources {
		holds, err := r.replayHolds(from, filepath.Join(workDir, "newest.db"))
		if r.ctx.Err() != nil {
			return nil, r.ctx.Err()
		}
		if err != nil {
			r.notify("warning: the holds of later backups end, if there are any, because the newest state cannot be read: %v", err)
		}
		for _, h := range holds {
			if h.Until > now && !slices.Contains(known, h) && !slices.Contains(later, h) {
				later = append(later, h)
			}
		}
	}
	if len(later) == 0 {
		return nil, nil
	}
	r.notify("%s", describeKeptHolds(later))
	return later, nil
}

// describeKeptHolds returns the operator's note about the holds of later backups.
func describeKeptHolds(later store.Holds) string {
	var until int64
	for _, h := range later {
		until = max(until, h.Until)
	}
	return "note: the holds of later backups are kept, the last until " + time.UnixMilli(until).UTC().Format(time.RFC3339)
}

// laterSources returns a Source for each newer state that the restore replaces: the end of the selected archive, and the end of the
// current owner's archive. A read-only restore replaces no state.
func (r *restorer) laterSources() (sources []Source) {
	if r.ReadOnly {
		return nil
	}
	// A point-in-time restore replaces the later states of the same archive.
	if r.ToIndex > 0 || !r.ToTime.IsZero() {
		sources = append(sources, Source{Objects: r.Objects, ClusterID: r.ClusterID})
	}
	// A restore of an earlier owner's archive also replaces the current owner's state.
	if r.ClusterID != "" && len(r.known) > 0 && r.known[len(r.known)-1].ClusterID != r.ClusterID {
		sources = append(sources, Source{Objects: r.Objects})
	}
	return sources
}

// replayHolds replays the selected state to a temporary file at path, and returns the state's holds.
func (r *restorer) replayHolds(from Source, path string) (store.Holds, error) {
	defer os.Remove(path) //nolint:errcheck // its directory is removed later
	replayed, err := replay.Run(r.ctx, replay.Source(from), path)
	if err != nil {
		return nil, err
	}
	holds, err := holdsOf(replayed.State)
	return holds, errors.Join(err, replayed.State.Close())
}

func (r *restorer) notify(format string, args ...any) {
	if r.Notice != nil {
		r.Notice(fmt.Sprintf(format, args...))
	}
}

func holdsOf(state *store.Store) (holds store.Holds, _ error) {
	err := state.View(func(tx *store.ReadTx) (err error) {
		holds, err = tx.Holds()
		return err
	})
	return holds, err
}

// addHolds appends backup holds to the state's existing holds.
func addHolds(state *store.Store, more store.Holds) error {
	if len(more) == 0 {
		return nil
	}
	return state.Update(func(tx *store.WriteTx) error {
		holds, err := tx.Holds()
		if err != nil {
			return err
		}
		return tx.SetHolds(append(holds, more...))
	})
}
